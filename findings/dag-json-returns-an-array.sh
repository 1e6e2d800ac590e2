#!/bin/sh
# @ipld/dag-json 11.0.1, with cborg 6.2.1
#
# `encode` promises a Uint8Array. For a bare integer with many digits, it may return a plain Array of numbers. This
# depends on the calls before it, because the encoder reuses a buffer.
# Pinset converts the result: packages/dag/src/codecs/ipld-codecs.ts.
#
# Needs Node.js 26. Output seen:
#   100 digits: Array
#   30 digits: bytes
#   100 digits again: bytes
set -eu
script=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . @ipld/dag-json@11.0.1 cborg@6.2.1
cat >encode.mjs <<'JS'
import { encode } from '@ipld/dag-json'

const show = (name, value) => console.log(`${name}: ${encode(value) instanceof Uint8Array ? 'bytes' : 'Array'}`)
show('100 digits', 10n ** 99n)
show('30 digits', 10n ** 29n)
show('100 digits again', 10n ** 99n)
JS
node encode.mjs | tee output
sed -n 's/^#   //p' "$script" | diff - output
