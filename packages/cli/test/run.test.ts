import { CommitOutcomeUnknownError, DEFAULT_PIN_OPTIONS, RefusedError } from '@pinset/interface'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { describe, expect, it } from 'vitest'

import { cidOf, jsonLines, startPeer, until } from '../../../test/support/peers/index.ts'
import { fail, hang, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster(3)
const { cluster, records, peerIds: PEERS } = shared
const pinset = against(shared)
const cid = await cidOf('a')
const text = cid.toString()

describe('run.ts', () => {
  it('--timeout ends a command without a response with 62', async () => {
    hang(cluster, 'pin')

    expect(await pinset(['pin', 'add', text, '--timeout', '50ms'])).toEqual({
      code: 62,
      stdout: '',
      stderr: 'pinset: no answer within 0.05 s; check `pinset cluster status`, or allow more with --timeout\n',
    })
  })

  it('an unconfirmed change ends with 62, and a refused change with 2', async () => {
    fail(cluster, 'pin', new CommitOutcomeUnknownError('not confirmed'))
    expect(await pinset(['pin', 'add', text])).toMatchObject({ code: 62, stderr: 'pinset: not confirmed\n' })
    fail(cluster, 'pin', new RefusedError('not now'))
    expect(await pinset(['pin', 'add', text])).toMatchObject({ code: 2, stderr: 'pinset: not now\n' })
    const broken = createServer((socket) => socket.once('data', () => socket.destroy())).listen(0, '127.0.0.1')
    await once(broken, 'listening')
    const { port } = broken.address() as AddressInfo
    expect(await pinset(['pin', 'add', text, '--api', `127.0.0.1:${port}`])).toMatchObject({ code: 62 })
    const read = await pinset(['pin', 'ls', '--api', `127.0.0.1:${port}`])
    expect(read.code).toBe(1)
    expect(read.stderr).toContain('if the peer uses encryption, begin the address with https://')
    broken.close()
  })

  it('says when the API does not use encryption', async () => {
    const { code, stderr } = await pinset(['id', '--api', shared.url.replace('http:', 'https:')])
    expect(code).toBe(1)
    expect(stderr.replaceAll(/\s+/gu, ' ')).toContain('begin the address with http:// instead of https://')
  })

  it('an interrupt ends a command with 130, even while it waits', async () => {
    const polls = recordCalls(cluster, 'status')
    const interrupt = new AbortController()
    const running = pinset(['pin', 'add', text, '--wait'], { interrupt: interrupt.signal })
    await until(() => polls.length > 0)
    interrupt.abort('SIGINT')

    expect(await running).toMatchObject({ code: 130, stderr: expect.stringContaining('it stays in the pinset') })
  })
})

describe('usage errors', () => {
  it.each([
    [['pin', 'add', 'xx'], 'not a CID: "xx"; a CID looks like bafy… or Qm…. To add files or folders, use `pinset add`'],
    [['cat', 'xx'], 'no pin has the name or CID "xx"; `pinset ls` lists the names'],
    [['peers', 'rm', 'nope'], 'no peer is named "nope", and it is not a peer id; the peers are p0, p1, p2'],
    [
      ['peers', 'add', 'foo'],
      'give the multiaddr of the peer, not "foo": it looks like /ip4/…/tcp/9096/p2p/12D3KooW…; `pinset id` prints it on that peer',
    ],
    [
      ['pin', 'ls', '--filter', 'foo'],
      `--filter foo is invalid: "foo" is not one of all, pin, meta-pin, clusterdag-pin, shard-pin`,
    ],
    [
      ['pin', 'add', 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn', '-r', '2-3'],
      '--replication 2-3 is invalid: write a number of peers such as 2, a range such as 2..3, or all',
    ],
    [['add', 'x', '--expire-in', '30'], '--expire-in 30 is invalid: it needs a unit, such as 30d or 30h'],
    [
      ['status', '--filter', 'foo'],
      expect.stringMatching(/^--filter foo is invalid: "foo" is not one of cluster_error, /u),
    ],
    [
      ['start', 'now'],
      "too many arguments for 'start'. Expected 0 arguments but got 1: now; see `pinset start --help`",
    ],
    [['peers', 'rm'], "missing required argument 'peer'; see `pinset peers rm --help`"],
    [['peers', 'set', 'bob', 'vote', 'no'], "'no' is not one of auto, on, off"],
    [['users', 'add', 'bob', '--scope', 'all'], '--scope all is invalid: it takes read, add, pin, admin'],
    [['rm', '-old-'], "unknown option '-old-'; if this is a name, write -- before it"],
    [
      ['get', 'a', '/home/bob'],
      'no pin has the name or CID "a"; `pinset ls` lists the names. Write the target after -o',
    ],
    [['status', './a'], 'no pin has the name or CID "./a"; `pinset ls` lists the names'],
    [
      ['pin', 'add', '/home/a'],
      'no pin has the name or CID "/home/a"; `pinset ls` lists the names, and `pinset add` adds files and folders',
    ],
    [['tree'], "unknown command 'tree'; see `pinset --help`"],
    [
      ['init', '--join', '/nonexistent'],
      'this is no invitation, and there is no such file; copy the whole line that `pinset invite` prints on a machine of the cluster',
    ],
    [
      ['state', 'import', 'nas:5001'],
      'there is no file nas:5001; for a running service, give its URL, such as http://127.0.0.1:5001',
    ],
    [
      ['state', 'import', '/ip4/127.0.0.1/tcp/5001'],
      'there is no file /ip4/127.0.0.1/tcp/5001; for a running service, give its URL, such as http://127.0.0.1:5001',
    ],
    [
      ['state', 'import', '--origin', 'https://example.org/ipfs/'],
      '--origin https://example.org/ipfs/ is invalid: it takes a URL without a path, such as https://HOST, or an address such as /ip4/10.0.0.5/tcp/4001/p2p/12D3KooW…',
    ],
    [
      ['init', '--listen', '0.0.0.0:9096'],
      '--listen 0.0.0.0:9096 is invalid: it takes an address such as /ip4/0.0.0.0/tcp/9096',
    ],
  ])('%j explains what is wrong, as JSON with --json', async (argv, message) => {
    const { code, stdout, stderr } = await pinset(argv)
    expect({ code, stdout, message: /^pinset: (.*)\n$/u.exec(stderr)?.[1] }).toEqual({ code: 1, stdout: '', message })
    const ran = await pinset([...argv, '--json'])
    expect(ran).toMatchObject({ code: 1, stdout: '' })
    expect(JSON.parse(ran.stderr)).toEqual({ code: 0, message })
  })

  it('an empty argument, which comes from an unset shell variable, is refused', async () => {
    for (const command of ['rm', 'invite', 'config cluster.listen', 'init --data']) {
      expect((await pinset([...command.split(' '), ''])).stderr).toContain('an argument is empty')
    }
  })

  it.each([
    [[], 'pinset'],
    [['peers'], 'pinset peers'],
    [['help', 'pin', 'add'], 'pinset pin add'],
  ])('%j shows its help', async (argv, command) => {
    const ran = await pinset(argv)
    expect(ran).toMatchObject({ code: 0, stderr: '' })
    expect(ran.stdout).toMatch(new RegExp(`^Usage: ${command} \\[`, 'mu'))
  })
})

describe('names.ts', () => {
  it('a pin is found by its name, by its CID, by the beginning of its CID, and by a link with its CID', async () => {
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name: 'photos' })
    for (const what of ['photos', 'photos/', `${text.slice(0, 15)}…`, `ipfs://${text}`, `/ipfs/${text}/`]) {
      expect((await pinset(['status', what])).stdout).toContain(`${text} | photos:`)
    }
    expect((await pinset(['pin', 'rm', 'photos'])).code).toBe(0)
    expect((await records()).size).toBe(0)
  })

  it('a peer is removed by its name', async () => {
    await using leaving = await startPeer({ joins: shared.peers[0] })
    expect((await pinset(['peers', 'rm', 'p3'])).stdout).toBe(`removed p3 (${leaving.peerId})\n`)
  })

  it('if a machine was replaced by one with the same name, rm shows which peer does not answer', async () => {
    const members = cluster.clusterStatus().members.slice(1)
    shared.showClusterStatus({ members: members.map((each, at) => ({ ...each, name: 'bob', reachable: at > 0 })) })
    const { stderr } = await pinset(['peers', 'rm', 'bob'])
    expect(stderr.split('\n').slice(1, 3)).toEqual([
      `  ${PEERS[1]}  does not answer`,
      `  ${PEERS[2]}  ${members[1]?.addresses[0]}`,
    ])
  })
})

describe('format.ts', () => {
  it('control characters in names do not reach the terminal', async () => {
    const name = '\u001b]0;x\u0007\n\u009b2J\u007f\u2028\u202e é 👩‍🚀'
    const cid = await shared.offer('odd')
    const text = cid.toString()
    await cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name: 'ODD_NAME' })
    await shared.untilSettled()

    // Our peers refuse such a name, so a proxy puts it into their responses.
    const forward = async (path: string): Promise<string> =>
      (await shared.get(path)).text.replaceAll('"ODD_NAME"', JSON.stringify(name))
    await using proxy = createHttpServer(
      ({ url = '' }, response) => void forward(url).then((body) => response.end(body)),
    )
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const pinset = against({ url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}` })
    const shown = String.raw`\x1b]0;x\x07\x0a\x9b2J\x7f\u2028\u202e é 👩‍🚀`

    expect((await pinset(['pin', 'ls'])).stdout).toContain(`${text} | ${shown} | PIN`)
    expect((await pinset(['status'])).stdout).toBe(`${shown}\t${text}\t3 of 3\t\n`)
    expect((await pinset(['status', text])).stdout).toContain(`${text} | ${shown}:\n`)
    for (const command of ['pin ls --json', 'status --json', 'state export --pins-only']) {
      const json = await pinset(command.split(' '))
      expect(json.stdout.trimEnd()).not.toMatch(/[\p{Cc}\u2028\u202e]/u)
      expect(jsonLines(json)[0]?.['name']).toBe(name)
    }
  })
})
