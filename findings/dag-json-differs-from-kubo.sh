#!/bin/sh
# @ipld/dag-json 11.0.1 and Kubo 0.43.2. Needs Node.js 26 and Go; the first build takes some minutes.
#
# dag-json should give one value one CID. But Go and JavaScript escape some characters differently, and only Go sorts
# keys by their bytes in UTF-8. Pinset writes the bytes of the library; see docs/DIVERGENCE.md.
#
# Output seen:
#   line feed: same bytes
#   backspace: other bytes
#   form feed: other bytes
#   line separator: other bytes
#   an emoji and a wide letter as keys: other bytes
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
module=$(cd "$(dirname "$0")/../test/support/kubo" && pwd)
(cd "$module" && go build -gcflags=all=-dwarf=false -ldflags=-w -o "$folder/ipfs" github.com/ipfs/kubo/cmd/ipfs)
cd "$folder"
export IPFS_PATH="$folder/repo" IPFS_TELEMETRY=off
[ "$(./ipfs version --number)" = 0.43.2 ]
./ipfs init --profile test --empty-repo >/dev/null
npm install --silent --no-audit --no-fund --prefix . @ipld/dag-json@11.0.1 cborg@6.2.1
cat >compare.mjs <<'JS'
import { encode } from '@ipld/dag-json'
import { execFileSync } from 'node:child_process'

const values = {
  'line feed': ['\n'],
  backspace: ['\b'],
  'form feed': ['\f'],
  'line separator': ['\u2028'],
  'an emoji and a wide letter as keys': { '\u{1F600}': 1, '\uFF21': 2 },
}
for (const [name, value] of Object.entries(values)) {
  const input = encode(value)
  const cid = String(execFileSync('./ipfs', ['dag', 'put', '--store-codec=dag-json'], { input })).trim()
  console.log(`${name}: ${execFileSync('./ipfs', ['block', 'get', cid]).equals(input) ? 'same' : 'other'} bytes`)
}
JS
node compare.mjs | tee output
sed -n 's/^#   //p' "$module/../../../findings/dag-json-differs-from-kubo.sh" | diff - output
