import { ROUTING_IS_OFF } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { beforeEach, describe, expect, it } from 'vitest'

import { cidOf, jsonLines } from '../../../test/support/peers/index.ts'
import { override, recordAllCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against, withoutTimes } from './cli-fixture.ts'

const shared = await shareCluster(3)
const { cluster, records, peerIds: PEERS } = shared
const pinset = against(shared)
/** Each test has its own content, which no peer has seen before. */
let content: string
let cid: CID
let text: string

beforeEach(async ({ task }) => {
  content = task.name
  cid = await cidOf(content)
  text = cid.toString()
})

describe('commands/pin.ts', () => {
  it('pin add pins with its options and prints the status as ipfs-cluster-ctl does', async () => {
    await shared.offer(content)
    override(cluster, 'status', (status) => async (...query) => {
      await shared.untilSettled()
      return await status(...query)
    })

    const ran = await pinset([
      'pin',
      'add',
      text,
      '--name',
      'n',
      '--rmin',
      '1',
      '--replication-max',
      '2',
      '--metadata',
      'k=v=w',
      '--origin',
      `/ip4/127.0.0.1/tcp/1/p2p/${PEERS[1]}`,
      '--origin',
      `/dns4/localhost/tcp/1/p2p/${PEERS[2]}`,
      '--expire-in',
      '1h',
      '--allocations',
      `${PEERS[1]},${PEERS[2]}`,
    ])

    const peers = [...PEERS]
      .sort()
      .map(
        (peer) =>
          `    > ${`p${PEERS.indexOf(peer)}`.padEnd(20)} : ${peer === PEERS[0] ? 'REMOTE' : 'PINNED'} | YYYY-MM-DDThh:mm:ssZ\n`,
      )
    expect({ ...ran, stdout: withoutTimes(ran.stdout) }).toEqual({
      code: 0,
      stderr: '',
      stdout: `${text} | n:\n${peers.join('')}`,
    })
    expect((await records()).get(text)?.pin).toMatchObject({
      name: 'n',
      replicationFactorMin: 1,
      replicationFactorMax: 2,
      metadata: { k: 'v=w' },
      origins: [`/ip4/127.0.0.1/tcp/1/p2p/${PEERS[1]}`, `/dns4/localhost/tcp/1/p2p/${PEERS[2]}`],
      userAllocations: [PEERS[1], PEERS[2]],
      expireAtMs: expect.any(Number),
    })
  })

  it('pin add takes the gateway of a URL as an origin', async () => {
    const album = await cidOf('album')
    // The peers must not ask these gateways.
    shared.stallPins()
    override(cluster.content, 'resolve', () => async (path) => (path === `/ipfs/${text}/my album` ? album : cid))
    await pinset(['pin', 'add', `https://a.example/ipfs/${text}`, '--origin', 'http://nas:8080'])
    expect((await records()).get(text)?.pin.origins).toEqual([
      '/dns/a.example/tcp/443/tls/http',
      '/dns/nas/tcp/8080/http',
    ])
    await pinset(['pin', 'add', `https://${text}.ipfs.b.example/my%20album`])
    expect((await records()).get(album.toString())?.pin.origins).toEqual(['/dns/b.example/tcp/443/tls/http'])
    expect((await pinset(['pin', 'add', 'https://a.example/cat.jpg'])).stderr).toContain('https://HOST/ipfs/CID')
  })

  it('pin add without --name does not take the name away', async () => {
    await pinset(['pin', 'add', text, '--name', 'photos'])
    expect((await pinset(['pin', 'add', text, '--replication', '1'])).stdout).toContain(`${text} | photos:`)
  })

  it('rm of a file in a pin says how to remove the file', async () => {
    await pinset(['pin', 'add', text, '--name', '-photos'])
    expect(await pinset(['rm', '--', '-photos/cat.jpg'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('again without cat.jpg; older versions still have it'),
    })
    expect((await records()).size).toBe(1)
  })

  it('pin add and pin rm take the path of a file or folder', async () => {
    const [album, site] = [await cidOf('album'), await cidOf('site')]
    const folder = await shared.storeFolder({ 'my album': 'album' })
    override(
      cluster.content,
      'resolve',
      (resolve) => async (path, options) => (path === '/ipns/example.org' ? site : await resolve(path, options)),
    )

    for (const path of [`/ipfs/${folder}/my album`, `${folder}/my album/`, `ipfs://${folder}/my album`]) {
      expect((await pinset(['pin', 'add', path])).stdout).toContain(`${album.toString()}:\n`)
      expect((await pinset(['pin', 'rm', path])).code).toBe(0)
    }
    await pinset(['pin', 'add', '/ipns/example.org'])
    expect([...(await records()).keys()]).toEqual([site.toString()])
    expect(await pinset(['pin', 'add', `${folder}/albun`])).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/nothing was changed: .*`pinset ls baf/u),
    })
  })

  it('pin add and pin update take paths that begin with the name of a pin', async () => {
    const page = await cidOf('page')
    const site = await shared.storeFolder({ 'index.html': 'page' })
    await pinset(['pin', 'add', site, '--name', 'site'])
    expect((await pinset(['pin', 'add', 'site/index.html'])).stdout).toContain(`${page.toString()}:\n`)
    expect((await pinset(['pin', 'update', 'site', 'site/index.html'])).stdout).toContain(
      `${page.toString()} | site:\n`,
    )
    for (const file of ['photos/cat.jpg', './cat.jpg', 'cat.jpg']) {
      expect(await pinset(['pin', 'add', file])).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('`pinset add`'),
      })
    }
  })

  it('--allocations takes names of peers, and the command says when it has no effect', async () => {
    const ran = await pinset([
      'pin',
      'add',
      text,
      '--allocations',
      `p2,${PEERS[0]}`,
      '--replication',
      '1',
      '--no-status',
    ])
    expect(ran).toMatchObject({ code: 0, stderr: '' })
    expect((await records()).get(text)?.pin.userAllocations).toEqual([PEERS[2], PEERS[0]])

    const everywhere = await pinset(['pin', 'add', (await cidOf('for all peers')).toString(), '--allocations', 'p2'])
    expect(everywhere.stderr).toMatch(/all peers keep this pin, so --allocations has no effect/)

    const upload = await pinset(['add', import.meta.filename, '--allocations', 'p2'])
    expect(upload).toMatchObject({ code: 2, stderr: expect.stringContaining('add --replication') })
  })

  it('pin update pins a new version like the old one, and says how to remove the old one', async () => {
    const next = await shared.offer('next')
    await pinset(['pin', 'add', text, '-n', 'site'])
    const ran = await pinset(['pin', 'update', 'site', next.toString(), '--wait', '--name', 'new'])

    expect(ran.code).toBe(0)
    expect(ran.stderr).toContain(
      `new: pinned on 3 of 3 peers\nthe old version is still pinned; see \`pinset status site@1\`\n`,
    )
    expect((await records()).get(next.toString())?.pin).toMatchObject({ pinUpdate: cid, name: 'new' })
  })

  it('pin add --no-status prints the pin; with --json exactly the JSON of the API', async () => {
    const plain = await pinset([
      'pin',
      'add',
      `/ipfs/${text}`,
      '--ns',
      '-r',
      '2',
      '--allocations',
      'p0,p1',
      '--mode',
      'direct',
      '-n',
      'n',
    ])
    const json = await pinset(['pin', 'add', text, '-n', 'n', '--no-status', '--json'])

    expect(withoutTimes(plain.stdout)).toBe(
      `${text} | n | PIN-DIRECT | Repl. Factor: 2--2 | Allocations: [${[PEERS[0], PEERS[1]].sort().join(' ')}] | Direct | Metadata: no | Exp: ∞ | Added: YYYY-MM-DD hh:mm:ss\n`,
    )
    const response = await fetch(`${shared.url}/allocations/${text}`)
    expect(jsonLines(json)).toEqual([await response.json()])
  })

  it('pin add --wait reports progress on standard error, and ends when every peer has the pin', async () => {
    shared.showStatuses(
      { status: 'pin_queued' },
      { status: 'pinning', progress: { blocks: 7, bytes: 4096 } },
      { status: 'pinned' },
    )
    const ran = await pinset(['pin', 'add', text, '--wait'])

    expect(ran.code).toBe(0)
    expect(ran.stderr).toBe(
      [
        `no peer has a copy yet. ${ROUTING_IS_OFF}`,
        `${text}: pinned on 0 of 3 peers`,
        `${text}: pinned on 0 of 3 peers, 7 blocks, 4.1 kB`,
        'content that the peers had already may not have been checked since their last scrub; `pinset verify --content` checks all blocks now',
        `${text}: pinned on 3 of 3 peers`,
        '',
      ].join('\n'),
    )
    expect(ran.stdout).toMatch(/: PINNED/)
  })

  it('pin add --wait --wait-timeout ends with 62 and the last error, and the pin stays', async () => {
    shared.failToFetch(cid)
    await pinset(['pin', 'add', text])
    await shared.untilSettled()
    const ran = await pinset(['pin', 'add', text, '--wait', '--wait-timeout', '1s'])

    expect(ran.code).toBe(62)
    expect(ran.stderr).toMatch(/p0: no space left/)
    expect(ran.stderr).toMatch(/waited 1 s: .* is pinned on 0 of 3 peers; it stays in the pinset/)
    expect((await records()).has(text)).toBe(true)
  })

  it('pin rm --wait ends when all peers have removed the pin', async () => {
    await shared.offer(content)
    await pinset(['pin', 'add', text, '--wait'])
    const ran = await pinset(['pin', 'rm', '-w', text])

    expect(ran.code).toBe(0)
    expect(ran.stderr).toContain('unpinned on 3 of 3 peers')
    expect((await records()).size).toBe(0)
  })

  it('rm removes several pins, and a pin with two names in the command only once', async () => {
    const [a, b] = [await cidOf('1'), await cidOf('2')]
    for (const [name, each] of Object.entries({ a, b, 'c/d': cid })) {
      await pinset(['pin', 'add', each.toString(), '--name', name])
    }
    const ran = await pinset(['rm', 'a', a.toString(), 'c/d', '--no-status'])

    expect({ ...ran, stdout: ran.stdout.replaceAll(/ \|.*/gu, '') }).toEqual({
      code: 0,
      stdout: `${a.toString()}\n${text}\n`,
      stderr: '',
    })
    expect([...(await records()).keys()]).toEqual([b.toString()])
  })

  it('rm removes nothing if one of several pins is not found', async () => {
    const other = (await cidOf('b')).toString()
    await pinset(['pin', 'add', text, '--name', 'photos'])

    expect(await pinset(['rm', 'photos', 'fotos'])).toEqual({
      code: 1,
      stdout: '',
      stderr: 'pinset: no pin has the name or CID "fotos"; nothing was removed; `pinset ls` lists the names\n',
    })
    expect(await pinset(['rm', 'photos', other])).toEqual({
      code: 2,
      stdout: '',
      stderr: `pinset: ${other} is not pinned; nothing was removed\n`,
    })
    expect((await pinset(['rm', 'photos', `${other}/x`])).stderr).toContain('nothing was removed')
    expect((await records()).size).toBe(1)
  })

  it('names the pinned version of a CID that is given in its other version', async () => {
    const pinned = 'QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN'
    const other = CID.parse(pinned).toV1().toString()
    await pinset(['pin', 'add', pinned])

    for (const words of [['status'], ['rm'], ['rm', other], ['pin', 'set', '--expire-in', '1d']]) {
      expect((await pinset([...words, other])).stderr).toContain(`the same content is pinned as ${pinned}`)
    }
    expect((await pinset(['status', pinned])).stderr).toBe('')
    expect((await records()).size).toBe(1)
  })

  it('rm --wait removes all pins before it waits for the peers, and says where an error has stopped it', async () => {
    const other = (await cidOf('b')).toString()
    for (const each of [text, other]) await pinset(['pin', 'add', each])
    shared.showStatuses({ status: 'unpinning' })
    expect(await pinset(['rm', text, other, '--wait', '--wait-timeout', '1s'])).toMatchObject({ code: 62 })
    expect((await records()).size).toBe(0)

    for (const each of [text, other]) await pinset(['pin', 'add', each])
    override(cluster, 'unpin', (unpin) => async (...request) => {
      if (request[0].toString() === other) throw new Error('the disk is on fire')
      return await unpin(...request)
    })
    expect((await pinset(['rm', text, other])).stderr).toContain(`removed 1 pin; stopped at ${other}\n`)
    expect([...(await records()).keys()]).toEqual([other])
  })

  it('pin rm of an unknown pin ends with 2 and the message of the API', async () => {
    expect(await pinset(['pin', 'rm', text])).toEqual({
      code: 2,
      stdout: '',
      stderr: 'pinset: pin is not part of the pinset\n',
    })
    expect((await pinset(['pin', 'rm', text, '--json'])).stderr).toBe(
      '{"code":404,"message":"pin is not part of the pinset"}\n',
    )
  })

  it('pin ls lists the pinset or one pin', async () => {
    expect(await pinset(['pin', 'ls'])).toEqual({ code: 0, stdout: '', stderr: '' })
    await pinset(['pin', 'add', text, '-n', 'one'])
    await pinset(['pin', 'add', (await cidOf('b')).toString()])

    expect((await pinset(['pin', 'ls'])).stdout.trimEnd().split('\n')).toHaveLength(2)
    expect(withoutTimes((await pinset(['pin', 'ls', text])).stdout)).toBe(
      `${text} | one | PIN | Repl. Factor: -1 | Allocations: [everywhere] | Recursive | Metadata: no | Exp: ∞ | Added: YYYY-MM-DD hh:mm:ss\n`,
    )
    expect(jsonLines(await pinset(['--json', 'pin', 'ls']))).toHaveLength(2)
    expect((await pinset(['pin', 'ls', (await cidOf('z')).toString()])).code).toBe(2)
  })

  it.each([
    [['pin', 'add'], /missing required argument/],
    [['pin', 'add', 'nonsense'], /not a CID/],
    [['pin', 'add', 'CID', '--mode', 'sideways'], /it takes recursive, direct/],
    [['pin', 'add', 'CID', '--expire-in', 'bogus'], /not a duration/],
    [['pin', 'add', 'CID', '--expire-in', '500ms'], /at least 1s/],
    [['pin', 'add', 'CID', '-r', 'x'], /a range such as 2\.\.3, or all/],
    [['pin', 'add', 'CID', '--replication-min', '1..2'], /a number of peers such as 2, or all/],
    [['start', '--api', '127.0.0.1:0'], /api.listen/],
    [['pin', 'add', 'CID', '--metadata', 'x'], /key=value/],
    [['pin', 'add', 'CID', '--allocations', 'bob'], /not a peer id; the peers are p0, p1, p2/],
    [['cluster', 'set', 'replication', '3..2'], /a range such as 2\.\.3, or all/],
    [['cluster', 'set', 'replication', '0'], /a range such as 2\.\.3, or all/],
    [['pin', 'add', 'CID', '--no-such-option'], /unknown option/],
    [['pin', 'frobnicate'], /unknown command/],
    [['stauts'], /Did you mean status/],
    [['status', '--filter', 'nonsense'], /--filter nonsense is invalid: .* is not one of/],
    [['id', '--timeout', '0'], /more than 0/],
  ])('%j is a wrong request: exit code 1, no call to the cluster', async (argv, message) => {
    const calls = recordAllCalls(cluster)
    const ran = await pinset(argv.map((word) => (word === 'CID' ? text : word)))

    expect(ran.code).toBe(1)
    expect(ran.stderr).toMatch(message)
    expect(ran.stderr).not.toContain('    at ')
    expect(ran.stdout).toBe('')
    expect(calls).toEqual([])
  })
})
