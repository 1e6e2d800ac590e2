#!/bin/sh
# ipfs-unixfs 13.1.1 with protons-runtime 7.1.2
#
# `marshal` reports no error for a file size between 2 and 4 GiB, but writes it wrongly. The node then has another size, or cannot be decoded.
# Smaller and larger sizes are right. Pinset has its own encoder: packages/unixfs/src/encode.ts.
#
# Output seen:
#   2147483647: right
#   2147483648: wrong
#   4294967295: wrong
#   4294967296: right
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . ipfs-unixfs@13.1.1 protons-runtime@7.1.2
cat >sizes.mjs <<'JS'
import { UnixFS } from 'ipfs-unixfs'

for (const size of [2n ** 31n - 1n, 2n ** 31n, 2n ** 32n - 1n, 2n ** 32n]) {
  const bytes = new UnixFS({ type: 'file', blockSizes: [size] }).marshal()
  let read
  try {
    read = UnixFS.unmarshal(bytes).fileSize()
  } catch {}
  console.log(`${size}: ${read === size ? 'right' : 'wrong'}`)
}
JS
node sizes.mjs | tee seen
printf '%s\n' '2147483647: right' '2147483648: wrong' '4294967295: wrong' '4294967296: right' | diff - seen
