#!/bin/sh
# multiformats 14.0.5, with @ipld/dag-cbor 10.0.2
#
# `Block.links()` takes an ordinary map for a CID if its keys "/" and "bytes" have equal values. It then throws a TypeError,
# although the block is valid dag-cbor and Kubo 0.43.0 pins it. Pinset has its own walk: packages/dag/src/links.ts.
#
# Needs Node.js 26. Output seen:
#   with the key ".": 0/link
#   with the key "/": TypeError
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . multiformats@14.0.5 @ipld/dag-cbor@10.0.2
cat >links.mjs <<'JS'
import * as codec from '@ipld/dag-cbor'
import { decode } from 'multiformats/block'
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'

const encoded = codec.encode([{ '.': 1, bytes: 1, link: CID.parse('bafkqaaa') }])
for (const key of './') {
  const bytes = encoded.with(encoded.indexOf(0x2e), key.charCodeAt(0))
  const block = await decode({ bytes, codec, hasher: sha256 })
  const paths = await Array.fromAsync(block.links(), ([path]) => path).catch((error) => [error.name])
  console.log(`with the key "${key}": ${paths.join(' ')}`)
}
JS
node links.mjs | tee output
printf 'with the key ".": 0/link\nwith the key "/": TypeError\n' | diff - output
