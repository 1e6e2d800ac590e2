/** Changes several items, one after the other. A failure does not stop the others, and is never shown as a success. */
import type { JSX } from 'preact'

import { notices, pins } from '../../app.ts'
import { Form, openDialog, type Task } from '../../parts/dialog.tsx'
import { withCode } from '../../parts/elements.tsx'
import { reasonOf } from '../../text.ts'

interface Titled {
  readonly title: string
}

interface Batch<Item> {
  readonly items: readonly Item[]
  /** All items finish a step before the next step begins. An item that has failed skips its other steps. */
  readonly steps: readonly ((item: Item, signal: AbortSignal) => Promise<void>)[]
  /** The message if no item has failed. */
  readonly success: string
  readonly onSuccess?: (() => void) | undefined
}

/**
 * Runs the batch as the action of a dialog. Afterwards, the person sees its success or a list of its failures.
 *
 * @throws the error of the only item, so that the person can correct the form.
 */
export async function runBatch<Item extends Titled>(batch: Batch<Item>, task: Task): Promise<void> {
  const failures = await runSteps(batch, task)
  pins.refresh()

  if (task.signal.aborted) {
    notices.show('Stopped. The changes that were made until now stay')
    if (failures.size > 0) openDialog(<Failures total={batch.items.length} failures={failures} isStopped />)
  } else if (failures.size === 0) {
    notices.show(batch.success)
    batch.onSuccess?.()
  } else if (batch.items.length === 1) {
    throw failures.values().next().value
  } else {
    openDialog(<Failures total={batch.items.length} failures={failures} />)
  }
}

/** @returns the error of each item that has failed. */
async function runSteps<Item>({ items, steps }: Batch<Item>, { signal, report }: Task): Promise<Map<Item, unknown>> {
  const failures = new Map<Item, unknown>()
  const work = steps.flatMap((step) => items.map((item) => ({ step, item })))

  for (const [at, { step, item }] of work.entries()) {
    if (signal.aborted) break
    if (failures.has(item)) continue

    report(`${Math.floor((100 * at) / work.length)} % done`)
    await step(item, signal).catch((error: unknown) => {
      if (!signal.aborted) failures.set(item, error)
    })
  }
  return failures
}

interface FailuresProps {
  readonly total: number
  readonly failures: ReadonlyMap<Titled, unknown>
  readonly isStopped?: boolean
}

function Failures({ total, failures, isStopped = false }: FailuresProps): JSX.Element {
  return (
    <Form title={`${failures.size} of ${total} had a problem`}>
      <ul class="stack" aria-label="Problems">
        {Array.from(failures, ([{ title }, error], at) => (
          <li key={at}>
            <strong dir="auto">{title}</strong>
            <p class="error">{withCode(reasonOf(error))}</p>
          </li>
        ))}
      </ul>
      {failures.size < total && !isStopped && <p>The rest is done.</p>}
    </Form>
  )
}

/** The title of a single item, or a text such as `3 items`. */
export function subjectOf([first, ...others]: readonly Titled[]): string {
  return first !== undefined && others.length === 0 ? first.title : `${others.length + 1} items`
}
