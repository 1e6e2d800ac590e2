#!/bin/sh
# it-tar 6.0.6
#
# `pack` reports no error for a symbolic link whose target has more than 100 bytes, but it leaves out both headers of the entry. GNU tar
# cannot read the archive. Pinset passes such a target as `pax.linkpath`, with a short `linkname`.
#
# Output seen:
#   100 bytes: readable
#   101 bytes: not readable
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . it-tar@6.0.6
cat >pack.mjs <<'JS'
import { pack } from 'it-tar'

const header = { name: 'link', type: 'symlink', linkname: 'x'.repeat(Number(process.argv[2])) }
for await (const chunk of pack()([{ header }])) process.stdout.write(chunk)
JS
for length in 100 101; do
  node pack.mjs $length >link.tar
  if tar tf link.tar >/dev/null 2>&1; then echo "$length bytes: readable"; else echo "$length bytes: not readable"; fi
done | tee output
printf '100 bytes: readable\n101 bytes: not readable\n' | diff - output
