/** `pinset watch`. */
import { watchCluster } from '@pinset/client'
import { EVENT } from '@pinset/endpoints'

import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { visible } from '../output/format.ts'

export const WATCH: Command = {
  description: 'Show what happens in the cluster, until you press Ctrl-C',
  examples: ['pinset watch', 'pinset watch --json | grep \'"kind":"unpin"\''],
  onClosedOutput: 'end',
  run: watch,
}

/** `--timeout` ends it without an error. */
async function watch(context: Context): Promise<void> {
  const { signal } = context
  const { EventTexts } = await import('../output/event-text.ts')
  const texts = new EventTexts()
  let state: 'new' | 'connected' | 'lost' = 'new'

  for await (const event of watchCluster(() => context.connect(), { signal })) {
    if (event.kind === 'lost') {
      if (state === 'new') throw event.error
      if (state === 'connected') context.note('the peer does not answer; trying again')
      state = 'lost'
      continue
    }

    if (event.kind === 'begin') {
      if (state === 'lost') context.note('connected again')
      if (state !== 'new' && !event.isResumed) {
        context.note('what happened in the meantime is not shown; `pinset pin ls` lists the pins')
      }
      state = 'connected'
    }

    if (context.json) {
      await context.printJson(EVENT.write(event))
    } else {
      for (const text of texts.of(event)) await context.write(`${timeText()} ${visible(text)}\n`)
    }
  }
  context.io.interrupt.throwIfAborted()
}

/** The local time, such as `14:02:11`. */
function timeText(): string {
  return new Date().toTimeString().slice(0, 8)
}
