#!/bin/sh
# @ipfs-shipyard/pinning-service-compliance 1.8.1
#
# The suite takes the CIDs of its pins from `getInlineCid`. Despite the name, these are SHA-256 CIDs, which do not contain their content.
# So a service cannot finish these pins. If it lists only finished pins by default, it fails the suite's search by name.
# Pinset runs the suite with identity CIDs (test/compatibility/conformance/pinning-service.ts).
#
# Output seen:
#   hash function: 0x12; contains its content: false
set -eu
expected=$(sed -n 's/^#   //p' "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . @ipfs-shipyard/pinning-service-compliance@1.8.1 multiformats@13.3.1
cat >inline.mjs <<'JS'
import { CID } from 'multiformats/cid'
import { getInlineCid } from './node_modules/@ipfs-shipyard/pinning-service-compliance/dist/src/utils/getInlineCid.js'

const { multihash } = CID.parse(await getInlineCid('hello'))
console.log(`hash function: 0x${multihash.code.toString(16)}; contains its content: ${Buffer.from(multihash.digest).includes('hello')}`)
JS
# The suite reads its arguments when it is loaded. Nothing connects to this address.
node inline.mjs -s http://127.0.0.1:1 token | tee output
echo "$expected" | diff - output
