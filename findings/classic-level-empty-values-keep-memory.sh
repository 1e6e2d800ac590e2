#!/bin/sh
# classic-level 3.0.0, the LevelDB of datastore-level. Needs Linux with glibc.
#
# Each `put` of an empty value leaves about 32 bytes of native memory behind, which no garbage collection frees. A value of one byte does not.
# The keys of an index usually have empty values. So Pinset gives them one byte.
#
# Output seen:
#   a million values of 1 byte: memory stays
#   a million values of 0 bytes: memory grows
set -eu
script=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --prefix . --silent --ignore-scripts classic-level@3.0.0
cat >put.mjs <<'END'
import { ClassicLevel } from 'classic-level'

const db = new ClassicLevel('db', { valueEncoding: 'view' })
await db.open()
const batch = db.batch()
function growth(value) {
  const before = process.memoryUsage.rss()
  for (let round = 0; round < 1000; round += 1) {
    for (let at = 0; at < 1000; at += 1) batch.put('key', value)
    batch.clear()
  }
  return process.memoryUsage.rss() - before > 20e6 ? 'grows' : 'stays'
}
growth(new Uint8Array(1))
console.log(`a million values of 1 byte: memory ${growth(new Uint8Array(1))}`)
console.log(`a million values of 0 bytes: memory ${growth(new Uint8Array(0))}`)
await db.close()
END
node put.mjs | tee output
sed -n 's/^#   //p' "$script" | diff - output
