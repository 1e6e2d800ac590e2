/** Shows the progress of a command: on a terminal in one changing line, otherwise in a new line for each change. */
import { bytesText } from '@pinset/model'

import type { Context } from '../context.ts'
import { arrivedText } from '../output/format.ts'
import { cut } from '../output/table.ts'

const REDRAW_MS = 100
const BAR_CELLS = 20
/** Columns for the name or CID of the pin. */
const MOST_LABEL = 24

/** The progress of one pin on all peers. */
export interface WaitProgress {
  /** `done`: peers that have reached the status. `target`: peers that must reach it. `all`: all peers. */
  readonly done: number
  readonly wanted: number
  readonly all: number
  /** Fetched blocks of all peers together. */
  readonly blocks: number
  readonly bytes: number
  /** Undefined if a peer does not know the total. */
  readonly totalBytes: number | undefined
  /** One sentence for each peer whose last attempt has failed. */
  readonly errors: readonly string[]
}

export function waitReporter(context: Context, label: string, target: string): (progress: WaitProgress) => void {
  const report = lineReporter(context)
  const subject = context.progress.isShown ? cut(label, MOST_LABEL) : label
  return ({ done, all, blocks, errors, ...arrived }) => {
    const fetched = blocks === 0 ? '' : `, ${blocks} blocks, ${arrivedText(arrived)}`
    const failed = errors.length === 0 ? '' : ` (${errors.join('; ')})`
    report(`${subject}: ${target} on ${done} of ${all} peers${fetched}${failed}`)
  }
}

export function lineReporter(context: Context): (text: string) => void {
  let last = ''
  return (text) => {
    if (text === last) return
    last = text
    if (context.progress.isShown) context.progress.show(text)
    else context.note(text)
  }
}

/** Shows on a terminal how many bytes were sent or received. The total may become known later, or never. */
export function transferReporter(
  context: Context,
  doing: 'adding' | 'getting',
): (doneBytes: number, totalBytes?: number) => void {
  let drawnMs = Number.NEGATIVE_INFINITY
  let knownTotal: number | undefined
  return (doneBytes, totalBytes = knownTotal) => {
    knownTotal = totalBytes
    const isRecent = performance.now() - drawnMs < REDRAW_MS && doneBytes !== totalBytes
    if (!context.progress.isShown || isRecent) return
    drawnMs = performance.now()
    if (totalBytes === undefined) return context.progress.show(`${doing} ${bytesText(doneBytes)}`)
    const share = Math.min(1, doneBytes / totalBytes)
    const bar = '='.repeat(Math.round(share * BAR_CELLS)).padEnd(BAR_CELLS)
    context.progress.show(
      `${doing} ${Math.floor(share * 100)}% [${bar}] ${bytesText(doneBytes)} of ${bytesText(totalBytes)}`,
    )
  }
}
