import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { createNameKey, startDnsServer, startRecordServer } from '../../packages/sources/test/name-servers.ts'
import { cidOf, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

it('a peer pins a name, and the status tells when its routing server fails', async () => {
  using dns = await startDnsServer()
  using server = await startRecordServer()
  await using cluster = new SpawnedCluster()
  const peer = await cluster.add(undefined, ({ directory }) => {
    const path = join(directory, 'config.json')
    const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly ipfs: object }
    const ipfs = { ...config.ipfs, routing: [server.url], dns: [dns.address] }
    writeFileSync(path, JSON.stringify({ ...config, ipfs }))
  })
  const withoutRouting = await cluster.add()
  const key = await createNameKey()
  dns.records.set('_dnslink.site.example', [`dnslink=/ipns/${key.name}`])
  expect((await peer.fetch('/pins/ipns/site.example', { method: 'POST' })).status).toBe(404)
  server.records.set(key.name, await key.sign(`/ipfs/${cidOf('site')}`, 1))
  await peer.must('pin', 'add', '/ipns/site.example')
  expect(await peer.pins()).toContain(cidOf('site'))
  expect(await peer.must('cluster', 'status')).not.toContain('cannot find content')

  server.isDown = true
  await peer.must('pin', 'add', cidOf('nobody'))
  for (const asked of [peer, withoutRouting]) {
    await until('the status names one peer and its server', async () =>
      /^[^,\n]+ cannot find content outside .*HTTP status 503/mu.test(await asked.must('cluster', 'status')),
    )
  }
})
