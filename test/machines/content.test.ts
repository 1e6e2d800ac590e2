import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { pinset, type TestPeer, until } from '../end-to-end/harness.ts'
import { canMakeMachines, MachineCluster } from './machines.ts'

/** libp2p takes the IPv4 networks for documentation for private ones. No packet leaves the network of the test. */
const PUBLIC_NETWORK = '11.77.0'

describe.skipIf(!canMakeMachines())('two servers that have only public addresses', () => {
  let cluster: MachineCluster
  let oak: TestPeer
  let elm: TestPeer

  beforeAll(async () => {
    cluster = new MachineCluster()
    oak = cluster.addMachine('oak')
    elm = cluster.addMachine('elm')
    for (const [at, peer] of cluster.peers.entries()) {
      cluster.setAddress(peer, `${PUBLIC_NETWORK}.${at + 1}`)
      cluster.closePort(peer, 4001)
    }
    await pinset(['init'], { host: oak.host })
    await oak.start()
    writeFileSync(join(cluster.directoryOf(elm.name), 'invitation'), await oak.must('invite'))
    await pinset(['init', '--join', 'invitation'], { host: elm.host })
    await elm.start()
    await cluster.allVoters(2)
  })

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]()
  })

  it('name each other and the closed port, and copy a file when the port is open', async () => {
    const problem = /the IPFS nodes of elm and oak cannot connect.* port 4001 /u
    const alerts = async (peer: TestPeer): Promise<unknown[]> =>
      (await (await peer.fetch('/health/alerts')).json()) as unknown[]
    expect(await alerts(oak)).toEqual([])
    writeFileSync(join(cluster.directoryOf(oak.name), 'letter.txt'), 'Dear all')
    const added = await oak.cli('add', 'letter.txt', '--json')
    expect(added).toMatchObject({ code: 62, stderr: expect.stringMatching(/only 1 peer has it.*elm: /u) })
    const { cid } = JSON.parse(added.stdout) as { cid: string }
    for (const peer of cluster.peers)
      await until('there is an alert', async () => (await alerts(peer)).length > 0, { timeoutMs: 60_000 })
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
    expect(await elm.must('cat', cid)).toBe('Dear all')
  })
})
