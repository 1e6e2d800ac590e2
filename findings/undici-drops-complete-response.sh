#!/bin/sh
# undici 8.14.1. Needs Node.js 26.
#
# A server sends a complete response with a length, and then closes the idle connection. If the last bytes have filled the buffer of the body,
# undici has paused before it marks the response as complete. A late reader then gets an error. So Pinset lifts the pause after the last byte.
#
# Output seen:
#   1000 bytes: read 1000
#   65536 bytes: other side closed
set -eu
script=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --ignore-scripts --prefix . undici@8.14.1
cat >late.mjs <<'END'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { Client } from 'undici'

for (const bytes of [1000, 65536]) {
  const server = createServer(({ socket }, response) => response.end(Buffer.alloc(bytes), () => socket.end()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { body } = await new Client(`http://127.0.0.1:${server.address().port}`).request({ method: 'GET', path: '/' })
  await setTimeout(500)
  console.log(`${bytes} bytes:`, await buffer(body).then(({ length }) => `read ${length}`, ({ message }) => message))
}
process.exit()
END
node late.mjs | tee output
sed -n 's/^#   //p' "$script" | diff - output
