#!/bin/sh
# multiformats 14.0.5, on Node.js 20 and 24
#
# The text of a CIDv1 has 59 characters, but the result of `cid.toString()` keeps about 1.5 KiB of heap, also as the key of a Map. A copy of
# the same text needs about 125 bytes. So a set of a million visited blocks needs 1.5 GB if its keys are made this way.
#
# Cause, read from src/bases/base.ts: the base32 encoder appends one character at a time, and V8 keeps such a string as a chain of its parts.
# Pinset's `CidSet` and `refs` use the bytes of a CID as the key.
#
# Output seen:
#   toString(): more than 1000 bytes per key
#   a copy of the same text: less than 200 bytes per key
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm init --yes >/dev/null
npm install --silent --ignore-scripts multiformats@14.0.5

cat >measure.mjs <<'CODE'
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'

async function measure(label, keyOf) {
  gc()
  const before = process.memoryUsage().heapUsed
  const keys = new Map()
  for (let n = 0; n < 50_000; n += 1) keys.set(keyOf(CID.createV1(0x55, await sha256.digest(Buffer.from(`${n}`)))), n)
  gc()
  const bytes = Math.round((process.memoryUsage().heapUsed - before) / keys.size)
  console.error(`measured: ${bytes}`)
  const size = bytes > 1000 ? 'more than 1000' : bytes > 0 && bytes < 200 ? 'less than 200' : bytes
  console.log(`${label}: ${size} bytes per key`)
}

if (process.argv[2] === 'copy') await measure('a copy of the same text', (cid) => Buffer.from(cid.toString()).toString())
else await measure('toString()', (cid) => cid.toString())
CODE
for kind in original copy; do node --expose-gc measure.mjs $kind; done >seen

cat seen
cat >expected <<'TEXT'
toString(): more than 1000 bytes per key
a copy of the same text: less than 200 bytes per key
TEXT
diff expected seen
