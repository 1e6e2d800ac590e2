#!/bin/sh
# @libp2p/websockets 10.1.21 with libp2p 3.3.11. Needs Node.js 26.
#
# `abort()` of a dialled connection does not close its WebSocket, so the other node still has the connection. The library closes with the code 1006,
# which the standard `WebSocket` refuses, and libp2p swallows this error. With TCP, the other node loses the connection at once. So Pinset dials with `ws`.
#
# Output seen:
#   tcp: 3 s after abort(), the other node has 0 connections
#   ws: 3 s after abort(), the other node has 1 connections
set -eu
script=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --ignore-scripts --prefix . libp2p@3.3.11 @libp2p/websockets@10.1.21 @libp2p/tcp@11.0.28 \
  @chainsafe/libp2p-noise@17.0.0 @chainsafe/libp2p-yamux@8.0.1
cat >abort.mjs <<'END'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import { createLibp2p } from 'libp2p'
import { setTimeout } from 'node:timers/promises'

const create = (listen) =>
  createLibp2p({
    addresses: { listen },
    transports: [tcp(), webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  })
for (const [name, address] of Object.entries({ tcp: '/ip4/127.0.0.1/tcp/0', ws: '/ip4/127.0.0.1/tcp/0/ws' })) {
  const [dialer, other] = await Promise.all([create([]), create([address])])
  const connection = await dialer.dial(other.getMultiaddrs())
  while (other.getConnections().length === 0) await setTimeout(10)
  connection.abort(new Error('enough'))
  await setTimeout(3000)
  console.log(`${name}: 3 s after abort(), the other node has ${other.getConnections().length} connections`)
}
process.exit()
END
node abort.mjs | tee output
sed -n 's/^#   //p' "$script" | diff - output
