/** All nodes have the same list of addresses at every start. */
import { rmSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

import { balanceOn, bank, ONE } from './accounts.ts'
import { Host, untilAllVote } from './hosts.ts'
import { LOOPBACK, startCounter, startLibp2p, sumOf } from './programs.ts'

describe('the mode "list"', { timeout: 90_000 }, () => {
  it('makes no second cluster when the founder has lost its directory', async () => {
    const hosts = await Promise.all([Host.create(), Host.create(), Host.create()])
    const [founder, ...others] = hosts.sort((a, b) => (a.address < b.address ? -1 : 1))
    const mode = { kind: 'list', addresses: hosts.map(({ address }) => address) } as const
    await Promise.all(hosts.map((host) => host.start(bank, { mode })))
    await untilAllVote(hosts)
    await founder.node.propose(ONE)

    await Promise.all(hosts.map((host) => host.stop()))
    rmSync(founder.directory, { recursive: true })
    await expect(founder.start(bank, { mode, signal: AbortSignal.timeout(2000) })).rejects.toThrow('timeout')

    for (const host of [...others, founder]) await host.start(bank, { mode })
    await founder.node.propose(ONE)
    await untilAllVote(hosts)
    for (const { node } of hosts) expect(await balanceOn(node)).toBe(2)
  })

  it('forms a cluster on the libp2p nodes of programs', async () => {
    const [one, other] = [await startLibp2p(), await startLibp2p()]
    const mode = { kind: 'list', addresses: [...one.getMultiaddrs(), ...other.getMultiaddrs()] } as const
    const [a, b] = await Promise.all([
      startCounter({ libp2p: one, name: 'a', mode }),
      startCounter({ libp2p: other, name: 'b', mode }),
    ])

    await a.propose(3)
    expect(await sumOf(b)).toBe(3)
  })

  it('needs a name, and on the node of a program also peer ids', async () => {
    const mode = { kind: 'list', addresses: ['/ip4/127.0.0.1/tcp/1', '/ip4/127.0.0.1/tcp/2'] } as const
    await expect(startCounter({ listen: LOOPBACK, mode })).rejects.toThrow('needs a `name`')
    await expect(startCounter({ libp2p: await startLibp2p(), name: 'a', mode })).rejects.toThrow('/p2p/')
  })
})
