import { createClient } from '@pinset/client'
import { advise } from '@pinset/endpoints'
import { InvalidRequestError, LockedError, PeerUnreachableError } from '@pinset/interface'
import { mkdir, mkdtemp, open, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { OTHER_PEER_IDS, runCommand } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { reportedMode } from '../../../test/support/tools.ts'
import { targetOf } from '../src/connection/target.ts'
import type { PeerModule } from '../src/index.ts'
import { actAsPeer } from './cli-fixture.ts'
import { TestWindow } from './terminal.ts'

const { cluster, startApi } = await shareCluster()

let directory: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-cli-'))
})
afterEach(() => rm(directory, { recursive: true, force: true }))

type InitOptions = Parameters<PeerModule['initPeer']>[0]

function recordingInit(): { readonly seen: InitOptions[]; readonly peer: Partial<PeerModule> } {
  const seen: InitOptions[] = []
  return {
    seen,
    peer: {
      initPeer: async (options) => {
        seen.push(options)
        return {
          peerId: OTHER_PEER_IDS[0],
          directory: options.directory,
          isNew: true,
          movedAside: null,
          keepsContent: false,
          replacedPeerId: null,
          ipfsHint: null,
        }
      },
    },
  }
}

describe('commands/init.ts and commands/start.ts', () => {
  it('init creates a new cluster and says what to do next', async () => {
    const { seen, peer } = recordingInit()
    const ran = await runCommand(['init', '--data', directory, '--name', 'alice'], { peer })

    expect(seen).toMatchObject([{ directory, name: 'alice', mode: { kind: 'found' } }])
    expect(ran).toMatchObject({ code: 0, stderr: '' })
    expect(ran.stdout).toBe(
      `Created a peer in ${directory}.\nStart it with \`pinset start --data ${directory}\`, or as a service with \`pinset up --data ${directory}\`.\n`,
    )
  })

  it('init names the replaced peer, and says that its content stays', async () => {
    const initPeer = async (): Promise<Awaited<ReturnType<PeerModule['initPeer']>>> => ({
      peerId: OTHER_PEER_IDS[0],
      directory,
      movedAside: join(directory, 'replaced-1'),
      isNew: true,
      keepsContent: true,
      replacedPeerId: OTHER_PEER_IDS[1],
      ipfsHint: 'Choose a port with `pinset config ipfs.listen ADDRESS`.',
    })
    const ran = await runCommand(['init', '--data', directory, '--force'], { peer: { initPeer } })

    expect(ran.stderr).toContain(`${OTHER_PEER_IDS[1]} may still be a member`)
    expect(ran.stderr).toContain('The content has stayed in place')
    expect(ran.stderr).toContain(`Choose a port with \`pinset config --data ${directory} ipfs.listen ADDRESS\`.\n`)
  })

  it('init advises to copy old content from the folder that also has the old pins', async () => {
    const movedAside = join(directory, 'replaced-1')
    const blocks = join(movedAside, 'ipfs', 'blocks')
    await mkdir(blocks, { recursive: true })
    await writeFile(join(blocks, '1.car'), '')
    const initPeer = async (): Promise<Awaited<ReturnType<PeerModule['initPeer']>>> => ({
      peerId: OTHER_PEER_IDS[0],
      directory,
      movedAside,
      isNew: true,
      keepsContent: false,
      replacedPeerId: null,
      ipfsHint: null,
    })
    const ran = await runCommand(['init', '--data', directory, '--force'], { peer: { initPeer } })

    expect(ran.stderr).toContain(`is in ${blocks}.`)
    expect(ran.stderr).toContain(`\`pinset state import-blocks --data ${directory} ${movedAside}\``)
  })

  it('init names the data directory in the commands that an error recommends', async () => {
    const initPeer = async (): Promise<never> => {
      throw new InvalidRequestError('there is a peer; start it with `pinset start`')
    }
    const { code, stderr } = await runCommand(['init', '--data', directory], { peer: { initPeer } })
    expect({ code, stderr }).toEqual({
      code: 1,
      stderr: `pinset: there is a peer; start it with \`pinset start --data ${directory}\`\n`,
    })
  })

  it('start exports an older directory, and restores it in another one', async () => {
    const startPeer = async (): Promise<never> => {
      throw new InvalidRequestError(advise({ code: 'older-directory', directory }))
    }
    const { stderr } = await runCommand(['start', '--data', directory], {
      peer: { startPeer, hasPeer: async () => true },
    })

    const targets = Array.from(stderr.matchAll(/`pinset (\S+ \S+) --data (\S+)/gu), ([, ...parts]) => parts)
    expect(targets).toEqual([
      ['state export', 'OLD_DIR'],
      ['cluster restore', 'NEW_DIR'],
      ['state import', 'NEW_DIR'],
      ['state import-blocks', 'NEW_DIR'],
    ])
  })

  it('the first signal ends an init that hangs', async () => {
    const interrupt = new AbortController()
    const initPeer = (): Promise<never> => {
      interrupt.abort('SIGTERM')
      return new Promise(() => {})
    }
    const ran = await runCommand(['init', '--data', directory], { peer: { initPeer }, interrupt: interrupt.signal })

    expect(ran.code).toBe(143)
  })

  it('init accepts addresses, an invitation and --force, and prints JSON', async () => {
    const { seen, peer } = recordingInit()
    const flags = [
      '--listen',
      '/ip4/127.0.0.1/tcp/0',
      '--listen',
      '/ip6/::1/tcp/0',
      '--api',
      '127.0.0.1:0',
      '--force',
      '--json',
    ]
    const ran = await runCommand(['init', '--join', 'pinset1token\n', ...flags], {
      peer,
      env: { PINSET_PATH: directory },
    })

    expect(seen).toMatchObject([
      {
        directory,
        mode: { kind: 'join', token: 'pinset1token' },
        listen: ['/ip4/127.0.0.1/tcp/0', '/ip6/::1/tcp/0'],
        api: '127.0.0.1:0',
        force: true,
      },
    ])
    expect(JSON.parse(ran.stdout)).toEqual({
      peerId: OTHER_PEER_IDS[0],
      directory,
      movedAside: null,
      replacedPeerId: null,
    })
  })

  it('init --join reads the invitation from a file or standard input, so that it is not in the process list', async () => {
    const { seen, peer } = recordingInit()
    const file = join(directory, 'invitation')
    await writeFile(file, 'pinset1file\n')
    await runCommand(['init', '--join', file], { peer })
    await runCommand(['init', '--join', '-'], { peer, stdin: 'pinset1stdin\n' })
    await runCommand(['init'], { peer, env: { PINSET_JOIN: file } })

    expect(seen.map((options) => options.mode)).toEqual([
      { kind: 'join', token: 'pinset1file' },
      { kind: 'join', token: 'pinset1stdin' },
      { kind: 'join', token: 'pinset1file' },
    ])
  })

  it('init and up create no cluster if the machine is meant to use a list', async () => {
    const { seen, peer } = recordingInit()
    const stderrOf = async (argv: string[], env: Record<string, string>): Promise<string> =>
      (await runCommand([...argv, '--data', directory], { peer, env })).stderr

    expect(await stderrOf(['init'], { PINSET_PEERS: 'a,b' })).toContain('run only `pinset start')
    expect(await stderrOf(['up', '--foreground'], { PINSET_PEERS: 'a,b' })).toContain('--peers needs a secret')
    expect(await stderrOf(['up', '--foreground'], { PINSET_SECRET: 'ab'.repeat(32) })).toContain('add --peers')
    expect(seen).toEqual([])
  })

  it('up takes the list and the file of the secret, or an invitation', async () => {
    const { seen, peer: creating } = recordingInit()
    const bootstraps: unknown[] = []
    const startPeer: PeerModule['startPeer'] = async ({ bootstrap }) => {
      bootstraps.push(bootstrap)
      throw new Error('far enough')
    }
    const peer = { ...creating, startPeer }
    const file = join(directory, 'secret')
    await writeFile(file, 'the secret\n')
    await runCommand(['up', '--foreground', '--peers', 'a, b', '--secret', file, '--data', directory], {
      peer,
    })
    await runCommand(['up', '--foreground', '--data', directory], { peer, env: { PINSET_JOIN: 'pinset1token' } })

    expect(bootstraps).toEqual([{ peers: ['a', 'b'], secret: 'the secret' }, undefined])
    expect(seen).toMatchObject([{ mode: { kind: 'list' } }, { mode: { kind: 'join', token: 'pinset1token' } }])
  })

  it('up refuses an invitation for a removed peer, but its container may start again with the old one', async () => {
    const startPeer = (): Promise<never> => Promise.reject(new Error('far enough'))
    const peer = { ...recordingInit().peer, hasPeer: async () => true, startPeer }
    await writeFile(join(directory, 'removed'), '')
    const up = ['up', '--foreground', '--data', directory]

    expect((await runCommand([...up, 'pinset1new'], { peer })).stderr).toMatch(/out of its cluster.*add --force/u)
    expect((await runCommand([...up, 'pinset1new', '--force'], { peer })).stderr).toContain('far enough')
    expect((await runCommand(up, { peer, env: { PINSET_JOIN: 'pinset1old' } })).stderr).toContain('far enough')
  })

  it('init --secret reads the secret from a file or from standard input', async () => {
    const { seen, peer } = recordingInit()
    await writeFile(join(directory, 'cluster.key'), 'the secret\n')
    await runCommand(['init', '--secret', join(directory, 'cluster.key')], { peer })
    await runCommand(['init', '--wait', '--secret', '-'], { peer, stdin: 'from stdin\n' })

    expect(seen.map((options) => options.mode)).toEqual([
      { kind: 'wait', secret: 'the secret' },
      { kind: 'wait', secret: 'from stdin' },
    ])
  })

  it.each([
    [['--wait'], /needs --secret/],
    [['--join', '/nonexistent/file'], /there is no such file/],
    [['--join', ''], /the invitation is empty/],
    [['--join', 't', '--secret', 'x'], /not both/],
    [['--wait', '--secret', '/nonexistent/file'], /cannot read the secret from \/nonexistent\/file/],
  ])('init %j is refused before it creates anything', async (flags, message) => {
    const { seen, peer } = recordingInit()
    const ran = await runCommand(['init', ...flags], { peer })

    expect(ran.code).toBe(1)
    expect(ran.stderr).toMatch(message)
    expect(seen).toEqual([])
  })

  it('invite prints only the invitation, also for an administrator on another machine', async () => {
    await using fixture = await startApi({ host: '0.0.0.0' })
    const { token } = await cluster.users.add({ name: 'remote', scope: 'admin', expireAtMs: null })
    await using _ = await actAsPeer(directory, fixture.url)
    const ran = await runCommand(['invite', '--data', directory])
    const screen = await new TestWindow({}).run(`pinset invite --data ${directory}`)
    await using file = await open(join(directory, 'invitation'), 'w', 0o644)
    await runCommand(['invite', '--data', directory], { stdoutFd: file.fd })
    const remote = await runCommand(['invite', '--api', fixture.url], {
      env: { PINSET_TOKEN: token },
    })

    expect(ran).toEqual({ code: 0, stdout: expect.stringMatching(/^pinset1[\w-]+\n$/), stderr: '' })
    expect(screen, 'a person sees what to do next').toContain('`pinset up INVITATION`')
    expect((await file.stat()).mode & 0o777, 'only this user can read the file').toBe(reportedMode(0o600))
    expect(remote).toEqual({ ...ran, stdout: expect.stringMatching(/^pinset1[\w-]+\n$/) })
  })

  it('start prints one line when it is ready, and ends with 0 after an interrupt', async () => {
    const interrupt = new AbortController()
    let stops = 0
    const peer: Partial<PeerModule> = {
      startPeer: async ({ logger, directory: started }) => {
        logger.info('Starting', { directory: started })
        return {
          peerId: OTHER_PEER_IDS[0],
          cluster,
          api: 'http://127.0.0.1:9094',
          addresses: [`/ip4/127.0.0.1/tcp/9096/p2p/${OTHER_PEER_IDS[0]}`],
          failed: new Promise<never>(() => {}),
          whileLeading: () => {},
          stop: async () => {
            stops += 1
          },
        }
      },
    }
    const ran = await runCommand(['start', '--data', directory], {
      peer,
      interrupt: interrupt.signal,
      onOutput: () => interrupt.abort('SIGTERM'),
    })

    expect(ran.code).toBe(0)
    expect(ran.stdout).toBe('pinset ready: http://127.0.0.1:9094\n')
    const journal = ran.stderr
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>)
    expect(journal).toMatchObject([
      { msg: 'Starting', directory },
      { msg: 'Stopping', signal: 'SIGTERM' },
    ])
    expect(stops).toBe(1)
  })

  it('start shows a person short log entries without ids, and all details if PINSET_LOG is set', async () => {
    const startPeer: PeerModule['startPeer'] = async ({ logger }) => {
      logger.info('The members have changed', {
        index: 5,
        members: [`nas voter ${OTHER_PEER_IDS[0]}`, `attic voter ${OTHER_PEER_IDS[1]}`],
      })
      logger.info('A peer can be reached again', { address: `/ip4/10.0.0.2/tcp/9096/p2p/${OTHER_PEER_IDS[1]}` })
      throw new LockedError('in use')
    }
    const start = (env = {}): ReturnType<typeof runCommand> =>
      runCommand(['start', '--data', directory], {
        peer: { startPeer },
        terminal: true,
        env: { NO_COLOR: '1', ...env },
      })

    expect((await start()).stderr).toMatch(
      /^\[\d\d:\d\d:\d\d\] INFO: The members have changed: nas voter, attic voter\n.* again: \/ip4\/10\.0\.0\.2\/tcp\/9096\npinset: in use\n$/u,
    )
    expect((await start({ PINSET_LOG: 'info' })).stderr).toContain(OTHER_PEER_IDS[0])
  })

  it('start prints errors for people without a stack trace', async () => {
    const startPeer: PeerModule['startPeer'] = async ({ logger }) => {
      logger.warn('Trying again', { err: new PeerUnreachableError('no answer') })
      throw new LockedError('in use')
    }
    const { stderr } = await runCommand(['start', '--data', directory], { peer: { startPeer } })
    expect(JSON.parse(stderr.split('\n')[0] ?? '')).toMatchObject({ msg: 'Trying again', err: 'no answer' })
  })

  it('under systemd, start writes lines for people, and journalctl knows how important each one is', async () => {
    const startPeer: PeerModule['startPeer'] = async ({ logger }) => {
      logger.info('Starting', { member: 'nas' })
      logger.warn('Trying again')
      throw new LockedError('in use')
    }
    await using file = await open(join(directory, 'journal'), 'w')
    const { dev, ino } = await file.stat()
    const { stderr } = await runCommand(['start', '--data', directory], {
      peer: { startPeer },
      stderrFd: file.fd,
      env: { JOURNAL_STREAM: `${dev}:${ino}` },
    })
    expect(stderr).toBe('<6>INFO: Starting {"member":"nas"}\n<4>WARN: Trying again\npinset: in use\n')
  })

  it('start prints the reason and ends with 1 when it fails', async () => {
    const peer: Partial<PeerModule> = {
      startPeer: async () => {
        throw new LockedError(`${directory} is in use by process 1; stop it first`)
      },
    }

    expect(await runCommand(['start', '--data', directory], { peer })).toEqual({
      code: 1,
      stdout: '',
      stderr: `pinset: ${directory} is in use by process 1; stop it first\n`,
    })
    const inUse: PeerModule['startPeer'] = async () => {
      throw new InvalidRequestError('the port is in use; run `pinset config api.listen HOST:PORT`')
    }
    expect((await runCommand(['start', '--data', directory], { peer: { startPeer: inUse } })).stderr).toBe(
      `pinset: the port is in use; run \`pinset config --data ${directory} api.listen HOST:PORT\`\n`,
    )
    expect(await runCommand(['start'], { peer, env: { PINSET_LOG: 'loud' } })).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/PINSET_LOG=loud is not a log level/),
    })
  })
})

describe('target.ts', () => {
  const runFile = (api: string, pid = process.pid): string =>
    JSON.stringify({ pid, peerId: OTHER_PEER_IDS[0], api, addresses: [] })

  it('a command finds the peer with run.json in its data directory', async () => {
    await using fixture = await startApi()
    await using _ = await actAsPeer(directory, fixture.url)

    expect((await runCommand(['version', '--data', directory])).stdout).toBe(`${cluster.version()}\n`)
    expect((await runCommand(['version'], { env: { PINSET_PATH: directory } })).stdout).toBe(`${cluster.version()}\n`)
  })

  it('sends the local token only while the peer holds the lock', async () => {
    await using fixture = await startApi()
    await using peer = await actAsPeer(directory, fixture.url)
    const client = createClient(targetOf({ data: directory }, {}))
    expect(await client.me()).toMatchObject({ scope: 'admin' })

    await peer[Symbol.asyncDispose]()

    await expect(client.me()).rejects.toThrow('no peer runs there')
  })

  it('targetOf() returns the default port of this machine if nothing is configured', async () => {
    await writeFile(join(directory, 'run.json'), runFile('http://127.0.0.1:1'))

    expect(targetOf({}, { HOME: directory })).toEqual({ url: 'http://127.0.0.1:9094' })
  })

  it('--api wins over --data, --data over PINSET_API, and PINSET_API over PINSET_PATH', async () => {
    await using fixture = await startApi()
    await using _ = await actAsPeer(directory, 'http://127.0.0.1:1')
    const env = { PINSET_API: fixture.url, PINSET_PATH: directory }
    const port = new URL(fixture.url).port

    expect((await runCommand(['version'], { env })).code).toBe(0)
    expect((await runCommand(['version', '--data', directory], { env })).stderr).toMatch(
      /http:\/\/127.0.0.1:1 did not answer/,
    )
    for (const api of [fixture.url, `127.0.0.1:${port}`, `/ip4/127.0.0.1/tcp/${port}`]) {
      expect((await runCommand(['version', '--data', directory, '--api', api])).code).toBe(0)
    }
  })

  it('names the peer in a home directory, instead of advising to create one on an old disk', async () => {
    await mkdir(join(directory, '.pinset'), { recursive: true })
    await writeFile(join(directory, '.pinset', 'config.json'), '{}')

    expect((await runCommand(['ls', '--data', directory])).stderr).toContain('but there is one below it; use --data')
  })

  it('says what to do if the directory contains no peer, a stopped peer or a damaged run.json', async () => {
    const none = await runCommand(['id', '--data', directory])
    await writeFile(join(directory, 'config.json'), '{}')
    const stopped = await runCommand(['id', '--data', directory])
    await writeFile(join(directory, 'run.json'), runFile('http://127.0.0.1:1', 2 ** 22 + 1))
    const dead = await runCommand(['id', '--data', directory])
    await writeFile(join(directory, 'run.json'), '{')
    const broken = await runCommand(['id', '--data', directory])

    expect(none).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`create one with \`pinset up --data ${directory}\``),
    })
    for (const ran of [stopped, dead]) {
      expect(ran).toEqual({
        code: 1,
        stdout: '',
        stderr: `pinset: no peer is running in ${directory}; start it with \`pinset up --data ${directory}\`\n`,
      })
    }
    expect(broken).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('run.json is damaged'),
    })
  })
})
