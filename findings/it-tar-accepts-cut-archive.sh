#!/bin/sh
# it-tar 6.0.6
#
# `extract` ends without an error if an archive is cut after an entry, or inside of a file. GNU tar fails for the second case.
# Pinset checks the end of each archive itself: packages/dag/src/complete-archive.ts.
#
# Output seen:
#   5120 bytes: a 1536/1536, b 1536/1536
#   2048 bytes: a 1536/1536
#   1500 bytes: a 988/1536
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . it-tar@6.0.6
cat >cut.mjs <<'JS'
import { buffer } from 'node:stream/consumers'
import { extract, pack } from 'it-tar'

const whole = await buffer(pack()(['a', 'b'].map((name) => ({ header: { name }, body: name.repeat(1536) }))))
for (const length of [whole.length, 2048, 1500]) {
  const seen = []
  for await (const { header, body } of extract()([whole.subarray(0, length)]))
    seen.push(`${header.name} ${(await buffer(body)).length}/${header.size}`)
  console.log(`${length} bytes: ${seen.join(', ')}`)
}
JS
node cut.mjs | tee output
printf '5120 bytes: a 1536/1536, b 1536/1536\n2048 bytes: a 1536/1536\n1500 bytes: a 988/1536\n' | diff - output
