import type { RecoverClusterOptions, RecoveryPlan } from '@pinset/peer'
import { describe, expect, it } from 'vitest'

import { cidOf, cidText, jsonLines, runCommand, startPeer, until } from '../../../test/support/peers/index.ts'
import { recordCalls } from '../../../test/support/peers/overrides.ts'
import { asVoters, shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster(3, { tags: { site: 'berlin' } })
const { cluster, peerIds: PEERS } = shared
const pinset = against(shared)
const text = (await cidOf('a')).toString()

/** Pins content that the peers can fetch. */
async function pinOffered(name: string): Promise<string> {
  const cid = String(await shared.offer(`content of ${name}`))
  await pinset(['pin', 'add', cid, '--name', name])
  return cid
}

describe('commands/status.ts', () => {
  it('status lists all pins, some pins, or pins with a status', async () => {
    shared.failToFetch(text)
    await pinset(['pin', 'add', text])
    const other = await pinOffered('photos')
    await shared.untilSettled()

    expect(await pinset(['status'])).toEqual({
      code: 0,
      stdout: `photos\t${other}\t3 of 3\t\n\t${text}\t0 of 3\tp0: no space left; p1: no space left; p2: no space left\n`,
      stderr: '2 pins: 1 complete, 1 failed; 1 pin has no reachable copy; see `pinset status NAME`\n',
    })
    expect((await pinset(['status', other, text])).stdout).toMatch(
      new RegExp(`^${other} \\| photos:[^]*\n${text}:\n.*PIN_ERROR: no space left \\|`),
    )
    expect((await pinset(['status', '--filter', 'error', '--local', '--json'])).stdout).toContain(text)
    expect((await pinset(['status', '--filter', 'queued'])).stdout).toBe('')

    await shared.turnOff(2)
    const failed = (await pinset(['status', '--filter', 'error'])).stdout
    expect([failed.includes(text), failed.includes(other)], 'a peer that is off adds no pins').toEqual([true, false])
    expect((await pinset(['status', '--filter', 'queued'])).stderr).toBe('no pin has this status; p2 does not answer\n')
  })

  it('recover repairs all failed pins, and leaves the others alone while a peer is off', async () => {
    await shared.peers[0].untilPinned(await pinOffered('complete'))
    const failed = await shared.addFailedPin('retried with all')
    await shared.turnOff(2)

    expect(jsonLines(await pinset(['recover', '--json'])).map((info) => info['cid'])).toEqual([String(failed)])
    await until(
      async () => (await cluster.status(failed)).peers.filter(({ status }) => status === 'pinned').length === 2,
    )
  })

  it('recover --local repairs one failed pin', async () => {
    const failed = await shared.addFailedPin('repaired by recover')
    const command = ['recover', String(failed), '--local']

    expect(await pinset(command)).toMatchObject({ code: 0 })
    await until(async () => (await cluster.status(failed, { local: true })).peers[0]?.status === 'pinned')
    expect((await pinset(command)).stdout).toMatch(/\bPINNED/)
  })

  it('status lists only the problems of a large pinset, and takes the summary from counters', async () => {
    const texts = Array.from({ length: 148 }, (_, at) => `many ${at}`)
    await Promise.all(texts.map(shared.storeText))
    await shared.pinAll(texts)
    await shared.untilSettled()
    const listings = recordCalls(cluster, 'statusAll')
    const hint = '`pinset status --all` lists all pins'
    expect(await pinset(['status'])).toEqual({ code: 0, stdout: '', stderr: `148 pins: 148 complete; ${hint}\n` })

    const [failed, fetched] = [await cidText('failed'), await cidText('fetched')]
    shared.failToFetch(failed)
    await pinset(['pin', 'add', failed])
    await shared.untilSettled()
    await pinset(['pin', 'add', fetched])
    for (const peer of shared.peers) await peer.cluster.catchUp()
    const { stdout, stderr } = await pinset(['status'])
    expect(stdout.match(/baf\w+/gu)?.toSorted()).toEqual([failed, fetched].toSorted())
    expect(stderr).toBe(`150 pins: 148 complete, 1 incomplete, 1 failed; 2 pins have no reachable copy; ${hint}\n`)

    await shared.turnOff(2)
    expect((await pinset(['status'])).stderr).toMatch(/^150 pins: 149 incomplete, 1 failed; .*p2 .*does not answer/u)
    for (const [options] of listings) expect(options).toHaveProperty('statuses')
    expect((await pinset(['status', '--all'])).stdout.match(/baf\w+/gu)).toHaveLength(150)
  })
})

describe('commands/cluster.ts', () => {
  it('cluster set replication changes the factors of new pins, and cluster status shows them', async () => {
    expect((await pinset(['cluster', 'status'])).stdout).not.toContain('new pins')
    expect((await pinset(['cluster', 'set', 'replication', '2..3'])).stdout).toBe(
      'from now on, new pins are kept on 2 to 3 peers; existing pins stay where they are\n',
    )
    expect((await pinset(['cluster', 'status'])).stdout).toContain('\npins    new pins are kept on 2 to 3 peers\n')
    expect(jsonLines(await pinset(['cluster', 'set', 'replication', 'all', '--json']))).toEqual([
      { replication: { min: -1, max: -1 } },
    ])
    expect((await pinset(['cluster', 'status'])).stdout).not.toContain('new pins')
  })
})

describe('commands/ipfs.ts', () => {
  it('ipfs gc reports the freed space of each peer', async () => {
    await shared.storeText('garbage')
    await shared.turnOff(1)
    const ran = await pinset(['ipfs', 'gc'])
    expect(ran).toMatchObject({ code: 2, stderr: expect.stringContaining('some peers could not') as string })
    expect(ran.stdout).toMatch(/^p0: deleted \d+ blocks?, freed [\d.]+ k?B\np1: ERROR: .+\np2: .+\n$/u)
    const [local] = jsonLines(await pinset(['ipfs', 'gc', '--local', '--json']))
    expect(Object.keys(local?.['peer_map'] ?? {})).toEqual([PEERS[0]])
  })
})

describe('commands/status.ts: --wait', () => {
  it('waits until every peer has every pin, and reports progress', async () => {
    for (const name of ['a', 'b', 'c']) await pinOffered(name)
    await shared.untilSettled()
    shared.showFetching(2, 1, 0)
    const { stdout, stderr } = await pinset(['status', '--wait'])

    expect(stderr.split('\n').slice(0, 3)).toEqual([
      'p0: 1 pinned, 2 fetching (2.4 MB so far); p1: 3 pinned; p2: 3 pinned',
      'p0: 2 pinned, 1 fetching (1.2 MB so far); p1: 3 pinned; p2: 3 pinned',
      'p0: 3 pinned; p1: 3 pinned; p2: 3 pinned',
    ])
    expect(stdout.split('\n')).toHaveLength(4)
  })

  it('says from the start which pins are missing, and ends with 62 when nothing arrives any more', async () => {
    shared.failToFetch(await cidOf('film'))
    await pinset(['pin', 'add', await cidText('film'), '--name', 'film'])
    await pinOffered('site')
    await shared.untilSettled()
    shared.showFetching(1)
    const { code, stdout, stderr } = await pinset(['status', '--wait', '--wait-timeout', '1s'])
    const progress = 'p0: 1 pinned, 1 fetching (1.2 MB so far); p1: 2 pinned; p2: 2 pinned'
    const missing = 'film: pinned on 0 of 3 peers; p0: no space left; p1: no space left; p2: no space left'
    expect({ code, stdout }).toEqual({ code: 62, stdout: '' })
    expect(stderr.split('\n')).toEqual([
      progress,
      `missing: ${missing}`,
      `pinset: nothing has arrived for 1 s; the peers go on: ${progress}`,
      `  ${missing}`,
      '',
    ])
  })

  it('ends with 62 and the progress when --timeout is over', async () => {
    await pinset(['pin', 'add', (await cidOf('a')).toString()])
    shared.showFetching(1)
    const { code, stderr } = await pinset(['status', '--wait', '--timeout', '1s'])
    expect(code).toBe(62)
    expect(stderr).toMatch(
      /\npinset: waited 1 s; the peers go on: p0: 0 pinned, 1 fetching .*; p1: 1 pinned; p2: 1 pinned\n$/u,
    )
  })
})

describe('commands/peers.ts', () => {
  it('id and peers ls print like ipfs-cluster-ctl', async () => {
    const nodes = shared.peers.map(({ node }) => node.libp2p.peerId.toString())
    const print = async (...argv: string[]): Promise<string> =>
      (await pinset(argv)).stdout
        .replaceAll(/tcp\/\d+/gu, 'tcp/PORT')
        .replaceAll(/[\d.]+ \w?B (?=pinned|reclaimable|free)/gu, 'SIZE ')
    const block = (index: number): string =>
      [
        `${PEERS[index]} | p${index} | Sees 2 other peers`,
        '  > Addresses:',
        `    - /ip4/127.0.0.1/tcp/PORT/p2p/${PEERS[index]}`,
        `  > IPFS: ${nodes[index]}`,
        `    - /ip4/127.0.0.1/tcp/PORT/p2p/${nodes[index]}`,
        '  > Storage: SIZE pinned, SIZE reclaimable, SIZE free',
        '  > Tags: site=berlin',
        `  > Build: ${cluster.version()}`,
        '',
      ].join('\n')

    expect(await print('id')).toBe(block(0))
    expect(await print('peers', 'ls')).toBe([0, 1, 2].map(block).join(''))
    expect(jsonLines(await pinset(['peers', 'ls', '--json'])).map((peer) => peer['id'])).toEqual([...PEERS])
  })

  it('peers add and peers rm change the peers, and refuse an unknown peer', async () => {
    await using other = await startPeer({ joins: shared.peers[0] })
    const { peerId } = other
    const findMember = () => cluster.clusterStatus().members.find((member) => member.peerId === peerId)
    const [address = ''] = findMember()?.addresses ?? []

    expect((await pinset(['peers', 'set', peerId, 'vote', 'off'])).stdout).toMatch(/has no vote; .* voters? ready/)
    expect((await pinset(['peers', 'add', address])).stdout).toMatch(
      new RegExp(`^${peerId}.*\nadded; it has no vote\n`, 'su'),
    )
    shared.showClusterStatus({ members: cluster.clusterStatus().members.map((each) => ({ ...each, wanted: 'voter' })) })
    expect((await pinset(['peers', 'add', address])).stdout).toMatch(/\nadded; it gets a vote once it has caught up/)
    shared.showClusterStatus({})

    expect((await pinset(['peers', 'set', peerId, 'away', 'on'])).stdout).toContain('may be away, and has no vote;')
    expect(findMember()).toMatchObject({ vote: 'off', mayBeAway: true })

    const removals = recordCalls(cluster, 'rmPeer')
    expect((await pinset(['peers', 'rm', peerId])).stdout).toBe(`removed ${peerId}\n`)
    expect((await pinset(['peers', 'rm', peerId, '--force'])).code).toBe(2)
    expect(removals.map(([, options]) => options?.force)).toEqual([false, true])

    const refused = await pinset(['peers', 'add', PEERS[2]])
    expect(refused).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^pinset: give the multiaddr of the peer/),
    })
  })
})

describe('commands/cluster.ts', () => {
  it('cluster status prints leader, quorum and members, or the JSON of the API with --json', async () => {
    const status = cluster.clusterStatus()
    const members = asVoters(status.members, 2)
    shared.showClusterStatus({ ...status, members, quorum: { size: 2, reachable: 2, tolerates: 0 } })
    const ran = await pinset(['cluster', 'status'])

    expect(ran.stdout).toMatch(
      /^cluster [0-9a-f]{64} \| epoch 1\npeer {4}12D3\S+ \| member \| leader\nleader {2}12D3\S+ \| p0 \| term \d+\n/,
    )
    expect(ran.stdout).toMatch(/quorum {2}2 of 3 voters reachable, 2 needed, 0 failures tolerated/)
    expect(ran.stdout).toMatch(/> p2 {19}: voter \| UNREACHABLE \| \w+ \| term \d+ \| index \d+ .* \/ip4\/10.0.0.3/)
    const response = await fetch(`${shared.url}/cluster`)
    const departures: unknown = expect.objectContaining({
      members: expect.arrayContaining([expect.objectContaining({ name: 'p0', verdict: 'votes' })]),
    })
    expect(jsonLines(await pinset(['cluster', 'status', '--json']))).toEqual([
      { ...((await response.json()) as object), departures },
    ])
  })

  it('a removed peer does not report the other peers as down', async () => {
    shared.showClusterStatus({ relation: 'removed' })
    for (const command of ['status', 'peers ls']) {
      expect(await pinset(command.split(' '))).toEqual({
        code: 1,
        stdout: '',
        stderr:
          'pinset: this peer was removed from the cluster. Use another peer. To bring this one back, run `pinset peers add ADDRESS` on a member; ' +
          '`pinset id` shows the address here. `pinset pin ls` shows what was pinned before\n',
      })
    }
  })

  it('cluster recover shows what is lost, asks, and says the next steps', async () => {
    let plan: RecoveryPlan = {
      peerId: PEERS[0],
      name: 'alice',
      pins: 1234,
      pinsElsewhere: 2,
      lastChangeMs: Date.UTC(2026, 11, 23, 14, 2),
      lost: ['bob', 'carol'],
      responding: ['bob'],
      newer: ['bob'],
      isDiverged: false,
      isRebuilt: false,
      isDamaged: false,
      replication: { min: 2, max: 3 },
    }
    let isDone = false
    const recoverCluster = async ({ confirm }: RecoverClusterOptions): Promise<RecoveryPlan> => {
      await confirm(plan)
      isDone = true
      return plan
    }
    const run = (...more: string[]) => runCommand(['cluster', 'recover', ...more], { peer: { recoverCluster } })
    const refused = await run()
    expect(refused).toMatchObject({ code: 1, stdout: '' })
    expect(refused.stderr).toMatch(
      /alice has 1,234 pins. The last change was at 2026-12-23 14:02:00 UTC.\n.*gives up bob and carol.*\n.*2 pins.*\nWarning: bob still answers.*\nWarning: bob has newer changes.*\n.*--yes/u,
    )
    expect(isDone).toBe(false)
    plan = { ...plan, responding: [], newer: [] }
    expect((await run()).stderr).toContain('Do not go on if only the connection to bob and carol is broken')
    plan = { ...plan, lost: ['bob', 'carol', 'dave', 'erin'], newer: ['carol', 'bob'] }
    expect((await run()).stderr).toMatch(
      /gives up bob, carol, dave, and erin .* carol and bob have newer .* Stop carol,/su,
    )
    const { code, stdout } = await run('--yes')
    expect(code).toBe(0)
    expect(stdout).toMatch(/pinset up.*\n.*pinset invite.*\n.*pinset up --force INVITATION.*\n.*set replication 1/u)
    expect(isDone).toBe(true)
  })

  it('version prints the version of the peer, and --version the version of the program', async () => {
    expect((await pinset(['version'])).stdout).toBe(`${cluster.version()}\n`)
    expect(await pinset(['--version'])).toMatchObject({ code: 0, stdout: '0.1.0\n' })
  })
})
