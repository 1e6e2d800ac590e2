/** Brings removed versions back. They are private, unless the person chooses otherwise for a single version. */
import { RefusedError, type RemovedRequest, type UndeleteOptions } from '@pinset/interface'
import type { JSX } from 'preact'

import { client, removals } from '../../app.ts'
import { type Action, Form } from '../../parts/dialog.tsx'
import { factOf } from '../../text.ts'
import { runBatch, subjectOf } from './batch.tsx'

type Item = RemovedRequest & { readonly title: string }

export function BringBack({ items }: { readonly items: readonly Item[] }): JSX.Element {
  const single = items.length === 1 ? items[0] : undefined
  const subject = subjectOf(items)

  const run: Action = async (field, task) => {
    const visibility = field('public') === '' ? 'private' : 'public'
    const steps = [bringBack.bind(undefined, { name: field('name') || undefined, visibility })]
    const success = `${subject} ${single === undefined ? 'are' : 'is'} back`

    // If a name keeps only some versions, the newest ones get the places.
    await runBatch({ items: items.toSorted((a, b) => b.createdMs - a.createdMs), steps, success }, task)
  }

  return (
    <Form title={`Bring back ${subject}?`} action="Bring back" mayStop run={run}>
      <p>
        A version comes back private, and replaces no other version. Links that you have shared work again. If its whole
        name was removed, the name keeps all versions from now on.
      </p>
      {single !== undefined && (
        <>
          <label>
            Another name (optional)
            <input name="name" autocomplete="off" autocapitalize="off" spellcheck={false} />
          </label>
          <label class="choice">
            <input type="checkbox" name="public" />
            <span>
              Make it public <small>Everybody can read it. A public name takes only public versions back.</small>
            </span>
          </label>
        </>
      )}
    </Form>
  )
}

async function bringBack(options: UndeleteOptions, { id, owner }: Item, signal: AbortSignal): Promise<void> {
  try {
    const { request } = await client.undelete({ id, owner }, { ...options, signal })
    removals.cancel(request.id)
  } catch (cause) {
    if (!(cause instanceof RefusedError)) throw cause

    const advice = cause.remedy?.option === 'name' ? ' Bring it back alone, under another name.' : ''
    throw new Error(`it did not come back: ${factOf(cause)}${advice}`, { cause })
  }
}
