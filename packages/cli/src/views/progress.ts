/** Shows the progress of a command: on a terminal in one changing line, otherwise in a new line for each change. */
import { bytesText } from '@pinset/model'

import type { Context } from '../context.ts'

const REDRAW_MS = 100
const BAR_CELLS = 20

/** Returns a function that shows a text, unless it is the same as the last one. */
export function lineReporter(context: Context): (text: string) => void {
  let last: string | undefined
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
