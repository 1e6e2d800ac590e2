import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, it } from 'vitest'

import { cidOf, pinset, until } from '../../support/processes/spawned-cluster.ts'
import { canMakeMachines, MachineCluster } from './machines.ts'

const SCRIPT = join(import.meta.dirname, '..', '..', '..', 'scripts', 'local-cluster.ts')
/** No machine has this address. */
const SERVER = '10.77.0.250'

describe.skipIf(!canMakeMachines())('the cluster of `npm start`', () => {
  it('sends nothing to other machines, not even to search for missing content', async () => {
    await using cluster = new MachineCluster()
    const peer = cluster.addMachine('oak')
    const { host } = peer
    cluster.watchDestinations(peer)
    const data = join(peer.directory, '..', 'local')
    const script = host.spawn(process.execPath, [SCRIPT, '--peers', '1', '--data', data], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    for await (const line of createInterface({ input: script.stdout ?? process.stdin })) {
      if (line.includes('pinset ready')) break
    }
    const local = ['--data', join(data, 'peer-1')]
    expect(await pinset(['pin', 'add', cidOf('nobody'), ...local], { host })).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('Routing is off'),
    })

    // A peer that does ask a server proves that the test sees packets, and that there was enough time.
    await peer.must('init', '--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0')
    const path = join(peer.directory, 'config.json')
    const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly ipfs: object }
    writeFileSync(path, JSON.stringify({ ...config, ipfs: { ...config.ipfs, routing: [`http://${SERVER}`] } }))
    await peer.start()
    await peer.must('pin', 'add', cidOf('nobody'))
    await until('the other peer contacts the server', async () => cluster.destinationsOf(peer).includes(SERVER))
    expect(cluster.destinationsOf(peer)).toEqual([SERVER])

    script.kill('SIGTERM')
    await once(script, 'exit')
  })
})
