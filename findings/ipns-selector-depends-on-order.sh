#!/bin/sh
# ipns 10.1.6, with @libp2p/crypto 5.2.1
#
# `ipnsSelector` takes the first of two records with the same sequence number, if they expire in the same millisecond. So two readers of the same records
# can get different content. Kubo 0.43.0 compares nanoseconds, and then the bytes (packages/ipfs-connector/test/names.long.test.ts). Pinset does the same.
#
# Needs Node.js 26. Output seen:
#   same expiry: a of a,b; b of b,a
#   b expires 0.5 ms later: a of a,b; b of b,a
#   b expires 1 ms later: b of a,b; b of b,a
set -eu
expected=$(sed -n 's/^#   //p' "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . ipns@10.1.6 @libp2p/crypto@5.2.1
cat >select.mjs <<'JS'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { createIPNSRecordWithExpiration, marshalIPNSRecord, multihashToIPNSRoutingKey } from 'ipns'
import { ipnsSelector } from 'ipns/selector'

const key = await generateKeyPair('Ed25519')
const routingKey = multihashToIPNSRoutingKey(key.publicKey.toMultihash())
const sign = async (name, fraction) =>
  marshalIPNSRecord(await createIPNSRecordWithExpiration(key, `/ipns/${name}.example`, 1, `2200-01-01T00:00:00.${fraction}Z`))
for (const [title, fraction] of [['same expiry', '0000'], ['b expires 0.5 ms later', '0005'], ['b expires 1 ms later', '0010']]) {
  const records = { a: await sign('a', '0000'), b: await sign('b', fraction) }
  const choose = (...names) => `${names[ipnsSelector(routingKey, names.map((name) => records[name]))]} of ${names}`
  console.log(`${title}: ${choose('a', 'b')}; ${choose('b', 'a')}`)
}
JS
node select.mjs | tee output
echo "$expected" | diff - output
