import { type ClusterEvent, DEFAULT_PIN_OPTIONS, RevisionGoneError, silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { cidOf, jsonLines, type Ran, runCommand } from '../../../test/peers/index.ts'
import { createApi } from '../../api/src/index.ts'
import { startApi } from '../../api/test/api-fixture.ts'
import { FakeCluster, PEERS } from '../../api/test/fake-cluster.ts'
import { against } from './cli-fixture.ts'

const [, second] = PEERS

/** Runs `pinset watch` until its output contains this text. Each step happens when its text is there. */
async function watching(
  run: (argv: readonly string[], options: Parameters<typeof runCommand>[1]) => Promise<Ran>,
  steps: readonly (readonly [string, () => unknown])[],
  flags: readonly string[] = [],
): Promise<Ran & { readonly sentences: readonly string[] }> {
  const interrupt = new AbortController()
  const left = [...steps]
  let output = ''
  const ran = await run(['watch', ...flags], {
    interrupt: interrupt.signal,
    onOutput: (text) => {
      output += text
      while (left[0] !== undefined && output.includes(left[0][0])) left.shift()?.[1]()
      if (left.length === 0) interrupt.abort('SIGINT')
    },
  })
  const lines = ran.stdout.split('\n').filter((line) => line !== '')
  expect(lines.filter((line) => !flags.includes('--json') && !/^\d\d:\d\d:\d\d /.test(line))).toEqual([])
  return { ...ran, sentences: lines.map((line) => line.slice(9)) }
}

describe('pinset watch', () => {
  it('says what happens, without repetitions, until Ctrl-C', async () => {
    await using fixture = await startApi()
    const { cluster } = fixture
    const cid = await cidOf('photos')
    const pin = { ...DEFAULT_PIN_OPTIONS, cid, name: 'photos' }
    const arriving = { kind: 'status', peerId: second, cid, name: 'photos', status: 'pinning', error: '' } as const
    const members = cluster.clusterStatus().members.map((each) => ({ ...each, reachable: each.peerId !== PEERS[2] }))
    cluster.clusterStatusChanges = { members }
    const events: readonly ClusterEvent[] = [
      { kind: 'pin', revision: 3, pin: { ...pin, allocations: [], timestampMs: 1 }, isNew: false, actor: 'anna' },
      arriving,
      { ...arriving, progress: { blocks: 1, bytes: 1 } },
      { ...arriving, status: 'pinned' },
      { ...arriving, status: 'pin_error', error: 'no space left' },
      { kind: 'members', members: members.map((each) => ({ ...each, reachable: each.peerId === second })) },
      { kind: 'leader', leader: null, term: 4 },
      { kind: 'leader', leader: second, term: 5 },
      { kind: 'members', members: members.slice(1) },
    ]
    const { sentences, stderr, code } = await watching(against(fixture), [
      ['p0 leads', () => cluster.pin(pin)],
      ['pinned photos', () => cluster.pin({ ...pin, metadata: { a: 'b' } })],
      ['changed photos', () => events.forEach((event) => cluster.happen(event))],
      ['was removed', () => cluster.unpin(cid)],
      ['unpinned', () => cluster.happen({ ...arriving, name: '', status: 'unpinned' })],
      ['has removed', () => {}],
    ])
    const title = `photos (${cid.toString().slice(0, 15)}…)`
    expect(sentences).toEqual([
      'p2 does not answer',
      'p0 leads',
      `pinned ${title}`,
      `changed ${title}`,
      `changed ${title} by anna`,
      'p1 is fetching photos',
      'p1 has photos',
      'p1 cannot pin photos: no space left',
      'p0 does not answer',
      'no peer leads now',
      'p1 leads',
      'p0 was removed from the cluster',
      `unpinned ${title}`,
      'p1 has removed photos',
    ])
    expect(stderr).toBe('')
    expect(code).toBe(130)
  })

  it('--json prints the events of the API', async () => {
    await using fixture = await startApi()
    const ran = await watching(against(fixture), [['"kind":"leader"', () => {}]], ['--json'])
    expect(jsonLines(ran).map(({ kind }) => kind)).toEqual(['begin', 'members', 'leader'])
  })

  it('--timeout ends it without an error', async () => {
    await using fixture = await startApi()
    const { code, stderr } = await against(fixture)(['watch', '--timeout', '50ms'])
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  })

  it('continues when the peer has restarted, and says when it may have missed something', async () => {
    const before = await startApi()
    const port = Number(new URL(before.url).port)
    const cluster = new FakeCluster()
    const api = createApi({ cluster, logger: silentLogger }, { port, stopGraceMs: 50 })
    cluster.failures.set('watch', new RevisionGoneError('too old'))
    const restart = async (): Promise<void> => {
      await before.api.stop()
      await api.start()
    }
    const run: typeof runCommand = (argv, options) => runCommand(argv, { ...options, env: { PINSET_API: before.url } })
    const ran = watching(run, [
      ['p0 leads', restart],
      ['p1 leads', () => {}],
    ])
    const gone = async (): Promise<void> => {
      while (!cluster.calls.some(({ method }) => method === 'watch')) await new Promise((wake) => setImmediate(wake))
      cluster.failures.clear()
      cluster.happen({ kind: 'leader', leader: second, term: 4 })
    }
    await gone()
    const { stderr } = await ran
    await api.stop()
    expect(stderr.split('\n')).toEqual([
      'the peer does not answer; trying again',
      'connected again',
      'what happened in the meantime is not shown; `pinset pin ls` lists the pins',
      '',
    ])
  })

  it('fails at once when no peer answers at the beginning', async () => {
    const { code, stderr } = await runCommand(['watch', '--api', 'http://127.0.0.1:1'])
    expect(code).toBe(1)
    expect(stderr).toContain('did not answer')
  })
})
