#!/bin/sh
# @helia/dnslink 2.0.2, with @multiformats/dns 1.0.15
#
# If a DNSLink points to a path in another domain, the library drops this path without an error, and so names other content.
# Kubo 0.43.0 gives /site/docs for the second domain (packages/ipfs-connector/test/names.long.test.ts). Pinset has its own resolver.
#
# Needs Node.js 26. Output seen:
#   site.example (/ipfs/bafkqaaa/site): /site
#   docs.example (/ipns/site.example/docs): /site
set -eu
expected=$(sed -n 's/^#   //p' "$0")
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --prefix . @helia/dnslink@2.0.2 @multiformats/dns@1.0.15
cat >resolve.mjs <<'JS'
import { dnsLink } from '@helia/dnslink'
import { dns } from '@multiformats/dns'

const links = { 'site.example': '/ipfs/bafkqaaa/site', 'docs.example': '/ipns/site.example/docs' }
const zone = async (name) => ({ Answer: [{ name, type: 16, TTL: 60, data: `dnslink=${links[name.replace('_dnslink.', '')]}` }] })
const log = Object.assign(() => {}, { error() {}, trace() {} })
const resolver = dnsLink({ dns: dns({ resolvers: { '.': zone } }), logger: { forComponent: () => log } })
for (const [domain, link] of Object.entries(links)) console.log(`${domain} (${link}): ${(await resolver.resolve(domain))[0].path}`)
JS
node resolve.mjs | tee output
echo "$expected" | diff - output
