#!/bin/sh
# ipfs-unixfs-importer 17.1.1
#
# With the profile `unixfs-v0-2015`, the importer differs from Kubo 0.43.0 in two ways. Pinset has its own builder: packages/unixfs.
#
# - A folder that has content counts as 0 bytes in the size of its parent. So a folder of many folders is never sharded, and its block grows
#   without a limit. The same names as files are sharded.
# - A backslash at the end of a folder name is read as an escape. The folder disappears, and the name of its file contains a slash.
#
# Output seen:
#   1100 files: hamt-sharded-directory
#   1100 folders: directory
#   entries of top: back\/f
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . ipfs-unixfs-importer@17.1.1 @ipld/dag-pb@4.2.0
cat >import.mjs <<'JS'
import { decode } from '@ipld/dag-pb'
import { importer } from 'ipfs-unixfs-importer'

async function rootOf(paths) {
  const blocks = new Map()
  const store = { put: async (cid, bytes) => (blocks.set(String(cid), bytes), cid) }
  const files = paths.map((path) => ({ path, content: Uint8Array.of(1) }))
  const { cid, unixfs } = (await Array.fromAsync(importer(files, store, { profile: 'unixfs-v0-2015' }))).at(-1)
  return { type: unixfs.type, names: decode(blocks.get(String(cid))).Links.map(({ Name }) => Name) }
}

const names = Array.from({ length: 1100 }, (_, at) => `top/${String(at).padEnd(222, '-')}`)
console.log('1100 files:', (await rootOf(names)).type)
console.log('1100 folders:', (await rootOf(names.map((name) => `${name}/f`))).type)
console.log('entries of top:', ...(await rootOf(['top/back\\/f'])).names)
JS
node import.mjs | tee seen
cat >expected <<'TEXT'
1100 files: hamt-sharded-directory
1100 folders: directory
entries of top: back\/f
TEXT
diff expected seen
