/** Each state with each event. The diagram in docs/decisions/pin-tracker.md comes from the same results. */
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'

import {
  type Desired,
  desiredOf,
  isComplete,
  NO_COPY,
  type Row,
  type Stage,
  statusOf,
  stepOf,
} from '../src/machine/copy-row.ts'
import { type CopyEvent, next, type Timing, type Wanted } from '../src/machine/transitions.ts'

const PAGE = fileURLToPath(new URL('../../../docs/decisions/pin-tracker.md', import.meta.url))
const TIMING: Timing = {
  nowMs: 1_000,
  unixMs: 0,
  jitter: 1,
  pauses: { retryDelayMs: 100, maxRetryDelayMs: 10_000, reportTurnMs: 2_000, maxBackoffFactor: 5 },
}
const failure = { code: 'ERR_IPFS', text: 'broken' } as const
const report = { turn: 1, mayPublish: false }
const source = { kind: 'batch', node: 'bob', bytes: 1 } as const

const want = (desired: Desired): Wanted => ({ desired, pinBytes: 0, originsId: 0, report })
const rowIn = (stage: Stage): Row => ({ ...NO_COPY, stage, report, dueMs: -1 })

const ROWS = {
  none: undefined,
  own: rowIn({ state: 'fetching', source: { kind: 'own' } }),
  unknown: rowIn({ state: 'fetching', source: { kind: 'unknown' } }),
  batch: rowIn({ state: 'fetching', source }),
  single: rowIn({ state: 'fetching', source: { kind: 'single' } }),
  search: rowIn({ state: 'searching' }),
  blocked: rowIn({ state: 'blocked', neededBytes: 1, source: undefined }),
  report: rowIn({ state: 'reporting', bytes: 1 }),
  over: rowIn({ state: 'handing-over' }),
  unpin: rowIn({ state: 'unpinning' }),
}

const EVENTS = {
  'changed pin': { kind: 'changed', wanted: want('pin') },
  'changed hand-over': { kind: 'changed', wanted: want('hand-over') },
  'changed unpin': { kind: 'changed', wanted: want('unpin') },
  damaged: { kind: 'damaged', wanted: want('pin'), damage: 'damaged' },
  'woken source': { kind: 'woken', reason: 'source', source },
  'woken data': { kind: 'woken', reason: 'data' },
  'woken space': { kind: 'woken', reason: 'space' },
  'woken report': { kind: 'woken', reason: 'report' },
  'woken repair': { kind: 'woken', reason: 'repair', mode: 'recursive' },
  succeeded: { kind: 'succeeded' },
  'succeeded copy': { kind: 'succeeded', copy: { mode: 'recursive', bytes: 1 } },
  'failed postponed': { kind: 'failed', reason: 'postponed', delayMs: 1 },
  'failed miss': { kind: 'failed', reason: 'miss' },
  'failed batch': { kind: 'failed', reason: 'batch' },
  'failed absent': { kind: 'failed', reason: 'absent', isCertain: true, maySearch: true },
  'failed preempted': { kind: 'failed', reason: 'preempted', hadData: false },
  'failed preempted data': { kind: 'failed', reason: 'preempted', hadData: true },
  'failed space': { kind: 'failed', reason: 'space', neededBytes: 1, failure },
  'failed unconfirmed': { kind: 'failed', reason: 'unconfirmed' },
  'failed error': { kind: 'failed', reason: 'error', failure },
  'failed error data': { kind: 'failed', reason: 'error', failure, hadData: true },
} satisfies Record<string, CopyEvent>

/** The stage after each event. A dot: it stays. */
const EXPECTED = `
                        | none  own     unknown batch   single  search  blocked report  over    unpin
  changed pin           | own   .       own     own     own     own     own     own     own     own
  changed hand-over     | over  over    over    over    over    over    over    over    .       over
  changed unpin         | unpin unpin   unpin   unpin   unpin   unpin   unpin   unpin   unpin   .
  damaged               | own   .       own     own     own     own     own     own     .       .
  woken source          | .     batch   batch   .       batch   batch   .       .       .       .
  woken data            | .     .       .       .       .       .       .       .       .       .
  woken space           | .     .       .       .       .       .       own     .       .       .
  woken report          | .     .       .       .       .       .       .       none    .       .
  woken repair          | .     .       .       .       .       .       .       .       .       .
  succeeded             | .     .       .       .       .       .       .       none    none    none
  succeeded copy        | .     report  report  report  report  report  report  none    none    none
  failed postponed      | .     .       .       .       .       .       .       .       .       .
  failed miss           | .     unknown .       unknown unknown .       .       .       .       .
  failed batch          | .     .       .       single  .       .       .       .       .       .
  failed absent         | .     search  search  search  search  .       .       .       .       .
  failed preempted      | .     search  search  search  search  .       search  .       .       .
  failed preempted data | .     single  single  single  .       single  single  .       .       .
  failed space          | .     blocked blocked blocked blocked blocked .       .       .       .
  failed unconfirmed    | .     .       .       .       .       .       .       .       .       .
  failed error          | .     search  search  search  search  .       search  .       .       .
  failed error data     | .     single  single  single  .       single  single  .       .       .`

/** Each row, also without the duty to report and with damage, and what each event makes of it. */
const PAIRS = Object.values(ROWS)
  .flatMap<Row | undefined>((row) => row && [row, { ...row, report: undefined }, { ...row, damage: 'missing' }])
  .filter((row) => row?.damage !== 'missing' || !isComplete(row))
  .flatMap((row) => Object.values<CopyEvent>(EVENTS).map((event) => ({ row, event, after: next(row, event, TIMING) })))

function nameOf(row: Row | undefined): string {
  if (row === undefined) return 'none'

  const { stage } = row
  if (stage.state === 'fetching') return stage.source.kind
  return { searching: 'search', blocked: 'blocked', reporting: 'report', 'handing-over': 'over', unpinning: 'unpin' }[
    stage.state
  ]
}

function run(first: Row | undefined, ...names: readonly (keyof typeof EVENTS)[]): Row {
  return names.reduce((row, name) => next(row, EVENTS[name], TIMING), first) as Row
}

/** `changed` does the same in every state, so it has one arrow for each of its values. */
function drawDiagram(): string {
  const arrows = new Map<string, Set<string>>()
  for (const { row, event, after } of PAIRS) {
    const [from, to] = [row, after].map((each) => each?.stage.state.replace('-', '_') ?? '[*]')
    if (from === to || (event.kind === 'changed' && row !== undefined)) continue

    const label = event.kind === 'changed' ? `changed(${event.wanted.desired})` : event.kind
    const arrow = `${from} --> ${to}`
    arrows.set(arrow, (arrows.get(arrow) ?? new Set<string>()).add(label))
  }

  const lines = Array.from(arrows, ([arrow, labels]) => `  ${arrow}: ${[...labels].join(', ')}\n`)
  return `stateDiagram-v2\n  direction LR\n  handing_over: handing-over\n${lines.join('')}`
}

describe('next', () => {
  it('moves each state with each event as the table says', () => {
    const lines = Object.entries(EVENTS).map(([name, event]) => {
      const cells = Object.entries(ROWS).map(([from, row]) => {
        const to = nameOf(next(row, event, TIMING))
        return to === from ? '.' : to
      })
      return `${name} | ${cells.join(' ')}`
    })

    const expected = EXPECTED.trim()
      .split('\n')
      .map((line) => line.trim().replaceAll(/ +/gu, ' '))
    expect([`| ${Object.keys(ROWS).join(' ')}`, ...lines]).toEqual(expected)
  })

  it('matches the diagram of the documentation, which `--update` draws again', async () => {
    await expect(readFileSync(PAGE, 'utf8').replace(/stateDiagram-v2[^`]*/u, drawDiagram())).toMatchFileSnapshot(PAGE)
  })

  it('makes a pin complete only with a verified copy', () => {
    const lacking = PAIRS.filter(({ row }) => row !== undefined && desiredOf(row) === 'pin' && !isComplete(row))
    const completing = lacking.filter(({ after }) => after === undefined || isComplete(after))
    expect(new Set(completing.map(({ event }) => event))).toEqual(new Set([EVENTS['succeeded copy']]))
  })

  it('lets only the pinset turn a pin into an unpin, or back', () => {
    const turning = PAIRS.filter(({ row, after }) => row && after && desiredOf(row) !== desiredOf(after))
    expect(new Set(turning.map(({ event }) => event.kind))).toEqual(new Set(['changed']))
  })

  it('shows damage until a fetch or a check has repaired it', () => {
    const repairing = PAIRS.filter(({ row, after }) => row?.damage === 'missing' && after?.damage === 'none')
    expect(new Set(repairing.map(({ event }) => event))).toEqual(
      new Set([EVENTS['woken repair'], EVENTS['succeeded copy']]),
    )
  })

  it('takes the word of the pinset for a complete copy only if there is no row', () => {
    const event = { ...EVENTS['changed pin'], completeMode: 'recursive' } as const
    expect([undefined, ROWS.search].map((row) => next(row, event, TIMING)?.mode)).toEqual(['recursive', undefined])
  })

  it('lets a holder that knows the provenance report before the others, if the log needs it', () => {
    const dueMsOf = (turn: number, knowsProvenance: boolean, mayPublish = true): number | undefined => {
      const copy = { ...EVENTS['succeeded copy'].copy, knowsProvenance }
      return next({ ...ROWS.batch, report: { turn, mayPublish } }, { kind: 'succeeded', copy }, TIMING)?.dueMs
    }
    expect([dueMsOf(2, true), dueMsOf(1, false), dueMsOf(1, true, false)]).toEqual([1_050, 3_000, 3_000])
  })

  it('needs no report if the log has got one during the fetch', () => {
    expect(run(ROWS.batch, 'woken report', 'succeeded copy')).toBeUndefined()
  })

  it('shows a pin as pinned only after the first attempt of a report that may publish it', () => {
    const row = run({ ...ROWS.batch, report: { turn: 0, mayPublish: true } }, 'succeeded copy')
    expect([row, run(row, 'failed unconfirmed')].map(statusOf)).toEqual(['pinning', 'pinned'])
  })

  it('gives a pin one first turn for its search, and another one when it gets a source', () => {
    const absent = run(ROWS.unknown, 'failed absent')
    const searched = run(absent, 'failed preempted')
    const found = run(searched, 'woken source', 'failed batch')

    const steps = [absent, searched, found, run(found, 'failed preempted data')].map(stepOf)
    expect(steps).toEqual(['first-search', 'search', 'first-download', 'download'])
  })

  it.each([
    ['the first failure', ROWS.unpin, 100],
    ['the fourth failure', { ...ROWS.unpin, attempts: 3 }, 800],
    ['many failures', { ...ROWS.unpin, attempts: 99 }, 10_000],
    ['many searches for an absent pin', { ...ROWS.search, attempts: 99 }, 50_000],
    ['many searches for a repair', { ...ROWS.search, attempts: 99, damage: 'missing' }, 10_000],
  ] as const)('backs off after %s', (_, row, pauseMs) => {
    expect(run(row, 'failed error').dueMs - TIMING.nowMs).toBe(pauseMs)
  })
})
