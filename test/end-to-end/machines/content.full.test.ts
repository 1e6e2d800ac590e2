import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { Layout } from './layout.ts'
import { canMakeMachines } from './machines.ts'
import { nft } from './namespaces.ts'

/** Like a proxy that passes only libp2p: refuses the packets that begin with the prefix of a tunnel. */
const PREFIX = Buffer.from('/pinset/tunnel/1').toString('hex')
const REFUSE_TUNNELS = `iifname eth0 tcp dport 9096 @ih,0,128 0x${PREFIX} reject with tcp reset`

describe.skipIf(!canMakeMachines())('two servers whose firewalls pass the connection, but no tunnel', () => {
  it('name each other and the port, and copy a file when the port is open', async () => {
    await using cluster = new Layout()
    const [oak, elm] = [cluster.addMachine('oak'), cluster.addMachine('elm')]
    for (const peer of cluster.peers) nft(cluster.namespaceOf(peer), `add rule inet faults arriving ${REFUSE_TUNNELS}`)
    await cluster.form()
    const problem = /the IPFS nodes of elm and oak cannot connect.* port 9096 of elm or TCP port 9096 of oak/u
    const alerts = async (peer: SpawnedPeer): Promise<unknown[]> =>
      (await (await peer.fetch('/health/alerts')).json()) as unknown[]
    expect(await alerts(oak)).toEqual([])
    writeFileSync(join(cluster.directoryOf(oak.name), 'letter.txt'), 'Dear all')
    const added = await oak.cli('add', 'letter.txt', '--json')
    expect(added).toMatchObject({ code: 62, stderr: expect.stringMatching(/only 1 peer has it.*elm: /u) })
    const { cid } = JSON.parse(added.stdout) as { cid: string }
    for (const peer of cluster.peers) {
      await until('there is an alert', async () => (await alerts(peer)).length > 0, { timeoutMs: 60_000 })
    }
    expect(await alerts(oak)).toMatchObject([{ name: 'ipfs_connection', message: expect.stringMatching(problem) }])
    expect(await oak.must('cluster', 'status')).toMatch(problem)
    expect(await (await oak.fetch('/metrics')).text()).toMatch(/^pinset_ipfs_disconnected\{member="elm".*\} 1$/mu)

    const status = await until('the pin has a reason', async () => {
      const text = await (await oak.fetch(`/pins/${cid}`)).text()
      return /"error":"[^"]/u.test(text) && text
    })
    expect(status).toMatch(problem)
    expect(status).not.toContain('Check the CID')

    cluster.heal()
    expect(await until('a tunnel is open', () => elm.must('cat', cid))).toBe('Dear all')
  })
})
