import { type ClusterEvent, DEFAULT_PIN_OPTIONS, RevisionGoneError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { cidOf, jsonLines, OTHER_PEER_IDS, type Ran, runCommand } from '../../../test/support/peers/index.ts'
import { override } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { cluster, startApi, peerIds: PEERS } = shared
const [second, third] = OTHER_PEER_IDS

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
    const cid = await cidOf('photos')
    const pin = { ...DEFAULT_PIN_OPTIONS, cid, name: 'photos' }
    const arriving = { kind: 'status', peerId: second, cid, name: 'photos', status: 'pinning', error: '' } as const
    const members = [PEERS[0], second, third].flatMap((peerId, at) =>
      cluster.clusterStatus().members.map((each) => ({ ...each, peerId, name: `p${at}`, reachable: at < 2 })),
    )
    const pinned = {
      kind: 'pin',
      revision: 1,
      pin: { ...pin, placement: { kind: 'everywhere' }, timestampMs: 1 },
      isNew: true,
    } as const
    const events: readonly ClusterEvent[] = [
      { kind: 'begin', revision: 0 },
      { kind: 'members', members },
      { kind: 'leader', leader: PEERS[0], term: 3 },
      pinned,
      { ...pinned, revision: 2, pin: { ...pinned.pin, metadata: { a: 'b' } }, isNew: false },
      { ...pinned, revision: 3, isNew: false, actor: 'anna' },
      arriving,
      { ...arriving, progress: { blocks: 1, bytes: 1 } },
      { ...arriving, status: 'pinned' },
      { ...arriving, status: 'pin_error', error: 'no space left' },
      { kind: 'members', members: members.map((each) => ({ ...each, reachable: each.peerId === second })) },
      { kind: 'leader', leader: null, term: 4 },
      { kind: 'leader', leader: second, term: 5 },
      { kind: 'members', members: members.slice(1) },
      { kind: 'unpin', revision: 4, cid, name: 'photos' },
      { ...arriving, name: '', status: 'unpinned' },
    ]
    shared.showEvents(events)

    const { sentences, stderr, code } = await watching(against(shared), [['has removed', () => {}]])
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
    const ran = await watching(against(shared), [['"kind":"leader"', () => {}]], ['--json'])
    expect(
      jsonLines(ran)
        .slice(0, 3)
        .map(({ kind }) => kind),
    ).toEqual(['begin', 'members', 'leader'])
  })

  it('--timeout ends it without an error', async () => {
    const { code, stderr } = await against(shared)(['watch', '--timeout', '50ms'])
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  })

  it('continues when the peer has restarted, and says when it may have missed something', async () => {
    await using before = await startApi()
    await using stack = new AsyncDisposableStack()
    const restart = async (): Promise<void> => {
      await before.api.stop()
      override(cluster, 'watch', (watch) => (options) => {
        if (options?.after !== undefined) throw new RevisionGoneError('too old')
        return watch(options)
      })
      stack.use(await startApi({ port: Number(new URL(before.url).port) }))
    }
    const onNote = (note: string): void => {
      if (note.includes('meantime')) void shared.pinAll(['later'])
    }
    const run: typeof runCommand = (argv, options) => against(before)(argv, { ...options, onNote })

    const { stderr } = await watching(run, [
      ['p0 leads', restart],
      ['pinned', () => {}],
    ])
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
