import { DEFAULT_PIN_OPTIONS, type PeerId, type PinRequest } from '@pinset/interface'
import { randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { cidOf, LOCAL_TOKEN } from '../../../test/support/peers/index.ts'
import { hang, override } from '../../../test/support/peers/overrides.ts'
import { asVoters, shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { withoutTimes } from './cli-fixture.ts'
import { hasTerminal, TestTerminal, TestWindow } from './terminal.ts'
import type { TerminalInit } from './terminal.ts'

const shared = await shareCluster(3, { tags: { site: 'berlin' } })
const { cluster, records, peerIds: PEERS } = shared
const PRIVATE = { ...DEFAULT_PIN_OPTIONS, visibility: 'private' } as const

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-cli-'))
})
afterEach(async () => {
  await rm(directory, { recursive: true, force: true })
})

function openWindow(columns = 80): TestWindow {
  return new TestWindow({ columns, env: { PINSET_API: shared.url, PINSET_TOKEN: LOCAL_TOKEN } })
}

function openTerminal(init: TerminalInit): Promise<TestTerminal> {
  const env = {
    NODE_OPTIONS: '--conditions=pinset-source',
    PINSET_API: shared.url,
    PINSET_TOKEN: LOCAL_TOKEN,
    ...init.env,
  }
  return TestTerminal.open({ cwd: directory, ...init, env })
}

/** Pins a file whose text is its name. The peers can fetch it. */
async function pin(name: string, options: Partial<PinRequest> = {}): Promise<string> {
  const cid = await shared.offer(name)
  await cluster.pin({ ...PRIVATE, ...options, cid, name })
  return cid.toString()
}

/** As `pin`, but all peers fail to fetch the file. */
async function pinInVain(name: string): Promise<string> {
  const cid = await cidOf(`${name}, which does not fit`)
  shared.failToFetch(cid)
  await cluster.pin({ ...PRIVATE, cid, name })
  return cid.toString()
}

/** The screen of a command that runs after the peers have done their work. */
async function showSettled(line: string, columns = 80): Promise<string> {
  await shared.untilSettled()
  return withoutTimes(await openWindow(columns).run(line))
}

const onlyOn = (...userAllocations: PeerId[]): Partial<PinRequest> => {
  return { replicationFactorMin: userAllocations.length, replicationFactorMax: userAllocations.length, userAllocations }
}

describe('a terminal window', () => {
  it('shows the CID after pinset add', async () => {
    await writeFile(join(directory, 'notes.txt'), 'some notes')
    const terminal = openWindow()

    expect(await terminal.run(`pinset add --profile unixfs-v1-2025 ${directory}/notes.txt`)).toBe(
      [
        `added ${(await cidOf('some notes')).toString()} notes.txt`,
        'this is version 1 of notes.txt',
        'added 1 file, 10 B; `pinset status notes.txt` shows which peers have it',
      ].join('\n'),
    )
  })

  it('shows one line for a folder, however many files are in it', async () => {
    await mkdir(join(directory, 'photos'))
    for (const name of 'abcdefgh') await writeFile(join(directory, 'photos', name), randomBytes(300_000))
    const terminal = openWindow()
    const lines = (await terminal.run(`pinset add ${directory}/photos`)).split('\n')

    expect(lines.map((line) => line.replace(/Qm\w+/u, 'CID'))).toEqual([
      'added CID photos',
      'this is version 1 of photos',
      'added 8 files, 2.4 MB; `pinset status photos` shows which peers have it',
    ])
  })

  it('breaks messages between words, and keeps commands whole', async () => {
    await pin('photos')

    expect(await openWindow(72).run('pinset rm holiday')).toBe(
      ['pinset: no pin has the name or CID "holiday"; nothing was removed;', '`pinset ls` lists the names'].join('\n'),
    )
    expect(await openWindow(52).run('pinset rm photos')).toBe(
      'removed photos; to bring it back:\n`pinset undelete photos`',
    )
  })

  it('asks before pinset state import --replace unpins something', async () => {
    await pin('old')
    const terminal = openWindow(200)
    await terminal.run(`pinset state export --pins-only ${directory}/pins`)
    await pin('new')
    await shared.untilSettled()
    for (const response of ['\u0003', '', 'n', 'y']) {
      const ended = terminal.run(`pinset state import --replace ${directory}/pins`)
      expect(await terminal.until((screen) => screen.endsWith('? [y/N]'))).toContain(
        '/pins: +0 −1 ~0 (0 new pins, 1 unpinned, 0 changed)? [y/N]',
      )
      terminal.type(`${response}\r`)
      await ended
      expect((await records()).size).toBe(response === 'y' ? 1 : 2)
    }
  })

  it('says how many pins of a list are recorded, and which lines are wrong', async () => {
    const cids = await Promise.all(['a', 'b', 'c'].map(async (name) => (await cidOf(name)).toString()))
    await writeFile(join(directory, 'cids.txt'), [...cids, 'nonsense'].join('\n'))
    const terminal = openWindow()

    expect(await terminal.run(`pinset state import ${directory}/cids.txt`)).toBe(
      [
        'line 4: not a CID: "nonsense"; a CID looks like bafy… or Qm…',
        'pinset: recorded 3 pins, refused 1 line; correct it and run the command again',
      ].join('\n'),
    )
  })

  it('says which pin was removed', async () => {
    await pin('photos')
    const terminal = openWindow(100)

    expect(await terminal.run('pinset pin rm photos')).toBe(
      'removed photos; to bring it back: `pinset undelete photos`',
    )
  })

  it('says at the end of --wait that all peers have the pin', async () => {
    const cid = await shared.offer('site')
    const terminal = openWindow()

    const screen = await terminal.run(`pinset pin add --no-status --wait --name site ${cid.toString()}`)
    expect(screen).toMatch(/\nsite: pinned on 3 of 3 peers$/u)
  })

  it('shows each pin in one line, sorted by name, in a window of any width', async () => {
    const [photos2, photos10] = [await pin('photos2'), await pin('photos10')]
    const broken = await pinInVain('backup of the old laptop')
    await shared.untilSettled()
    const wide = openWindow(100)
    const narrow = openWindow(60)

    expect(await wide.run('pinset status photos2 photos10 --filter pinned')).toBe(
      [
        `NAME      ${'CID'.padEnd(photos2.length)}  PINNED ON  SIZE`,
        `photos2   ${photos2}  3 of 3     7 B`,
        `photos10  ${photos10}  3 of 3     8 B`,
        '2 pins: 2 complete',
      ].join('\n'),
    )
    expect(await narrow.run('pinset status')).toBe(
      [
        'NAME          CID               PINNED ON  SIZE',
        `backup of t…  ${broken.slice(0, 15)}…  0 of 3     unknown  p0: no …`,
        `photos2       ${photos2.slice(0, 15)}…  3 of 3     7 B`,
        `photos10      ${photos10.slice(0, 15)}…  3 of 3     8 B`,
        '3 pins: 2 complete, 1 failed; 1 pin has no reachable copy;',
        'see `pinset status NAME`',
      ].join('\n'),
    )
  })

  it('shows who keeps each pin, and when pins expire if any does', async () => {
    const everywhere = await pin('everywhere')
    const terminal = openWindow(140)
    expect((await terminal.run('pinset pin ls')).split('\n')[0]).toMatch(/^NAME +SIZE +CID +PEERS +ADDED$/u)

    const expireAtMs = Date.now() + 3 * 24 * 3_600_000
    await pin('notes', { ...onlyOn(PEERS[0], PEERS[1]), expireAtMs })
    expect((await showSettled('pinset pin ls', 140)).split('\n')).toEqual([
      expect.stringMatching(/^NAME +SIZE +CID +PEERS +ADDED +EXPIRES$/u),
      expect.stringMatching(new RegExp(`^everywhere +10 B +${everywhere} +all +YYYY-MM-DD hh:mm:ss +never$`, 'u')),
      expect.stringMatching(/^notes +5 B +baf\w+ +p0, p1 +YYYY-MM-DD hh:mm:ss +in 3 days$/u),
    ])
  })

  it('shows which pins are public', async () => {
    await pin('diary')
    await pin('site')
    await shared.untilSettled()
    const terminal = openWindow(140)
    expect(await terminal.run('pinset pin set site --public')).toMatch(/^site@1 is public: /u)
    for (const command of ['pinset ls', 'pinset status']) {
      expect(await terminal.run(command)).toMatch(/ PUBLIC\ndiary .* no\nsite .* yes\b/u)
    }
    expect(await terminal.run('pinset status site')).toMatch(/^site \(\w+\), public\n/u)
  })

  it('shows peers that do not have to keep a pin in one line', async () => {
    const cid = await pin('photos', onlyOn(PEERS[0]))

    expect(await showSettled('pinset status photos', 100)).toBe(
      [
        `photos (${cid})`,
        'PEER  STATUS  SINCE',
        'p0    pinned  YYYY-MM-DD hh:mm:ss  6 B, checked YYYY-MM-DD hh:mm:ss',
        'not needed on p1, p2',
      ].join('\n'),
    )
  })

  it('shows a problem that several peers have only once', async () => {
    const cid = await pinInVain('photos')
    expect(await showSettled('pinset status photos')).toBe(
      [
        `photos (${cid})`,
        'PEER  STATUS  SINCE',
        'p0    failed  YYYY-MM-DD hh:mm:ss',
        'p1    failed  YYYY-MM-DD hh:mm:ss',
        'p2    failed  YYYY-MM-DD hh:mm:ss',
        'p0, p1, p2: no space left',
      ].join('\n'),
    )
  })

  it('says that a pin without a visibility may become public, or that it has stayed private', async () => {
    const terminal = openWindow(200)
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid: await cidOf('still on its way'), name: 'song' })
    const uploaded = await shared.offer('a page of a diary')

    expect(await terminal.run('pinset pin ls song')).toContain(
      'private, until all its content is known to come from outside',
    )
    expect(await terminal.run(`pinset pin add --wait ${uploaded.toString()}`)).toContain('the pin is not public')
  })

  it('warns that a private pin is not fetched from its origin', async () => {
    const cid = await cidOf('of a stranger')

    const screen = await openWindow(200).run(`pinset pin add --private --origin http://127.0.0.1:9 ${cid.toString()}`)

    expect(screen).toContain('asks no origin for a private pin')
  })

  it('shows everything about one pin, with the names of peers', async () => {
    const cid = await cidOf('photos that nobody has')
    const options = { replicationFactorMin: 1, replicationFactorMax: 2, metadata: { owner: 'me' } }
    const userAllocations = PEERS.slice(0, 2)
    await cluster.pin({ ...PRIVATE, ...options, userAllocations, cid, name: 'photos' })
    await cluster.pin({ ...PRIVATE, ...options, userAllocations, cid, name: 'my photos', owner: 'alice' })
    const terminal = openWindow(100)

    expect(withoutTimes(await terminal.run('pinset pin ls photos'))).toBe(
      [
        'NAME         photos',
        `CID          ${cid.toString()}`,
        'SIZE         unknown',
        'PEERS        p0, p1',
        'REPLICATION  1 to 2 peers',
        'PREFERRED    p0, p1',
        'VISIBILITY   private',
        'METADATA     owner=me',
        'KEPT FOR     my photos@1 of alice, photos@1',
        'ADDED        YYYY-MM-DD hh:mm:ss',
        'EXPIRES      never',
      ].join('\n'),
    )
  })

  it('says that a public folder may contain a private pin if a peer cannot tell', async () => {
    await pin('photos')
    override(cluster, 'visibility', () => async () => ({ visibility: 'private' as const, uncheckedPeers: ['p1'] }))

    for (const command of ['pinset pin ls photos', 'pinset pin set photos --private']) {
      expect(await openWindow(200).run(command)).toMatch(/a public folder may still contain .*: p1 cannot tell/u)
    }
  })

  it('does not mention a stopped peer at a pin that this peer does not have to keep', async () => {
    await pin('photos', onlyOn(PEERS[0]))
    await shared.untilSettled()
    await shared.turnOff(2)
    const terminal = openWindow(100)

    expect((await terminal.run('pinset status')).split('\n').slice(1)).toEqual([
      expect.stringMatching(/^photos .* 1 of 1 +6 B$/u),
      '1 pin: 1 complete',
    ])
    expect(await terminal.run('pinset status photos')).toMatch(/\nnot needed on p1, p2$/u)
  })

  it('says after Ctrl-C what happens to a peer that was about to be removed', async () => {
    override(
      cluster,
      'rmPeer',
      () =>
        async function* () {
          yield { pins: 3, copies: 0, queuedBytes: 0, checkedBytes: 0 }
          await new Promise(() => {})
        },
    )
    const terminal = openWindow(160)
    const ended = terminal.run('pinset peers rm p2')
    await terminal.until((screen) => screen.includes('p2 stays until other peers have its pins: 3 pins to move'))
    terminal.interrupt()
    const screen = await ended
    expect(screen).toContain('To keep p2, run `pinset rebalance` in a minute.')
    expect(screen).not.toContain('to move')
  })

  it('names a stopped peer once, and does not show each pin as failed', async () => {
    await pin('photos', onlyOn(PEERS[1]))
    await shared.untilSettled()
    await shared.turnOff(1)
    const terminal = openWindow()

    expect((await terminal.run('pinset status')).split('\n').slice(1)).toEqual([
      expect.stringMatching(/^photos .* 0 of 1 +6 B +p1 does not answer$/u),
      '1 pin: 1 incomplete; 1 pin has no reachable copy; p1 does not answer',
    ])
    expect((await terminal.run('pinset status photos')).split('\n').slice(2)).toEqual([
      'p1    does not answer',
      'not needed on p0, p2',
    ])
  })

  it('shortens the CID before the reason why a pin is incomplete', async () => {
    await pin('photos', onlyOn(PEERS[1], PEERS[2]))
    await shared.turnOff(1, 2)

    expect(await openWindow().run('pinset status')).toContain('p1 does not answer; p2 does not')
  })

  it('does not call a pin incomplete while peers remove it', async () => {
    await pin('photos')
    await shared.untilSettled()
    const info = await cluster.status(await cidOf('photos'), { local: true })
    const peers = info.peers.map((peer) => ({ ...peer, status: 'unpin_queued' }))
    override(cluster, 'statusAll', () => () => Readable.from([{ ...info, peers }]))
    const terminal = openWindow()

    expect(await terminal.run('pinset status')).toBe('1 pin: 1 being removed')
    expect((await terminal.run('pinset status --filter queued')).split('\n').slice(1)).toEqual([
      expect.stringMatching(/^photos .* removed +1 unpin queued$/u),
      '1 pin: 1 being removed',
    ])
  })

  it('shows the peers of the cluster, and how many may fail', async () => {
    const { members } = cluster.clusterStatus()
    const oneIsOff = asVoters(members, 2)
    shared.showClusterStatus({ members: oneIsOff, quorum: { size: 2, reachable: 2, tolerates: 0 } })
    const ids = members.map(({ peerId }) => `…${peerId.slice(-6)}`)
    const logs = [
      { role: 'leader', term: 7, lastIndex: 1_200_345, lag: 0, snapshotIndex: 1_190_000 },
      { role: 'follower', term: 7, lastIndex: 1_200_340, lag: 12, snapshotIndex: null },
    ] as const
    override(
      cluster,
      'memberLogs',
      () => async () => members.flatMap(({ peerId }, at) => (logs[at] ? { peerId, ...logs[at] } : [])),
    )
    const terminal = openWindow()

    expect(await openWindow(120).run('pinset cluster status')).toContain(
      [
        'NAME  ROLE    STATE            TERM  INDEX    LAG  SNAPSHOT  ID       ADDRESS',
        `p0    leader  ready            7     1200345  0    1190000   ${ids[0]}  /ip4/10.0.0.1/tcp/9096`,
      ].join('\n'),
    )
    expect(await terminal.run('pinset cluster status')).toBe(
      [
        'NAME  ROLE    STATE            TERM  INDEX    LAG  SNAPSHOT',
        'p0    leader  ready            7     1200345  0    1190000',
        'p1    voter   ready            7     1200340  12   none',
        'p2    voter   does not answer  -     -        -    -',
        '',
        'NAME  ID       ADDRESS',
        ...ids.map((id, at) => `p${at}    ${id}  /ip4/10.0.0.${at + 1}/tcp/9096`),
        '2 of 3 voters ready, 2 needed: no more may fail',
        'all connections are direct',
      ].join('\n'),
    )

    const twoAreOff = asVoters(members, 1)
    const quorum = { size: 2, reachable: 1, tolerates: 0 }
    shared.showClusterStatus({ members: twoAreOff, quorum, leader: null })
    expect(await terminal.run('pinset cluster status')).toContain(
      '1 of 3 voters ready, 2 needed: nothing can be written until p1 or p2 answers',
    )

    const photos = await pin('photos')
    hang(cluster, 'rmRequest')
    hang(cluster, 'unpin')
    const ended = terminal.run(`pinset pin rm ${photos}`)
    await terminal.until((screen) => screen.includes('still waiting: 1 of 3 voters ready'))
    terminal.interrupt()
    await ended
  })

  it('shows the pins, the free space and the tags of each peer', async () => {
    await pin('photos')
    shared.showFetching(1)
    await shared.turnOff(2)
    const terminal = openWindow(140)

    const [title, ...rows] = (await terminal.run('pinset peers ls')).split('\n')
    expect(title).toMatch(/^NAME +PINS +FREE +TAGS +BUILD +ADDRESS +PEER ID$/)
    expect(rows[0]).toMatch(/^p0 +0 pinned, 1 fetching \(1.2 MB so far\) +[\d.]+ .B +site=berlin +\d\S+ +\/ip4/)
    expect(rows[1]).toMatch(/^p1 +1 pinned +[\d.]+ .B +no vote \(forced\), site=berlin +\d\S+ +\/ip4/)
    expect(rows[2]).toMatch(/^p2 +no vote \(forced\) +does not answer +12D3/)
  })

  it('says that there are no pins', async () => {
    expect(await showSettled('pinset status')).toBe(
      'nothing is pinned yet; add a file or a folder with `pinset add PATH`',
    )
  })
})

describe.skipIf(!hasTerminal)('a shell in a terminal', { timeout: 60_000 }, () => {
  it('uses 80 columns if the terminal does not know its width', async () => {
    const cid = await pin('site')
    await shared.untilSettled()
    await using terminal = await openTerminal({ columns: 100 })
    terminal.type('stty cols 0; pinset status\r')
    expect(await terminal.until((screen) => screen.endsWith('\n$'))).toContain(
      `site  ${cid.slice(0, 54)}…  3 of 3     4 B`,
    )
  })

  it('shows progress in one line of a narrow window, and explains after Ctrl-C that the pin stays', async () => {
    const cid = await cidOf('a site from outside')
    shared.showStatuses({ status: 'pin_error', error: 'no space left' })
    await using terminal = await openTerminal({ columns: 50, env: { CID: cid.toString() } })
    terminal.type('pinset pin add --wait --name site $CID\r')
    const firstLines = [
      '$ pinset pin add --wait --name site $CID',
      'no peer has a copy yet. Routing is off, so this',
      'peer does not search the IPFS network. Run',
      '`pinset config ipfs.routing default` and restart',
      'the peer, or name a node that has the content:',
      '`pinset pin add CID --origin ADDRESS`',
    ]

    expect(await terminal.until((screen) => screen.endsWith('…'))).toBe(
      [...firstLines, 'site: pinned on 0 of 3 peers (p0: no space left;…'].join('\n'),
    )
    terminal.type('\u0003')
    expect(await terminal.until((screen) => screen.endsWith('\n$'))).toBe(
      [
        ...firstLines,
        'no longer waiting for site: it stays in the',
        'pinset, and the peers go on; see',
        '`pinset status site`',
        '$',
      ].join('\n'),
    )
  })
})
