/** `pinset lead`: runs a program only on the machine whose peer leads. */
import { follow, type PinsetClient } from '@pinset/client'
import { messageOf } from '@pinset/interface'

import { runProgram, type RunningProgram } from '../child-program.ts'
import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { duration } from '../options/arguments.ts'

interface LeadFlags {
  readonly wait: boolean
  readonly killAfter: number
}

/** Null: not known, for example because the peer does not run. */
type Leader = { readonly isHere: boolean; readonly term: number } | null

export const LEAD: Command = {
  summary: 'Run a command on one machine only',
  description:
    'Run a command on one machine only: where the peer leads the cluster. Start `pinset lead` on every machine, for example as a service. When another peer becomes the leader, the command is stopped on the old machine and started on the new one. For a moment, or half a minute if the old peer hangs, it may run on both. The environment variable PINSET_TERM is then higher on the new one. When the command ends by itself, `pinset lead` ends with the same exit code.',
  arguments: { '<command...>': 'the command and its arguments, after --' },
  options: {
    '--no-wait': 'where another peer leads, do nothing and end with exit code 0; for cron jobs',
    '--kill-after <duration>': {
      about: 'to stop the command, send SIGTERM, and kill it if it still runs after this time',
      parse: duration,
      default: '10s',
    },
  },
  examples: ['pinset lead -- ./send-report.sh --daily', 'pinset lead --no-wait -- ./backup.sh'],
  run: lead,
}

async function lead(context: Context, words: readonly string[], { wait, killAfter }: LeadFlags): Promise<void> {
  if (process.platform === 'win32')
    throw new CommandError(
      'Windows has no signal to stop the command; read the `role` in `pinset cluster --json` instead',
    )
  const { interrupt, env } = context.io
  const finished = new AbortController()
  let program: RunningProgram | null = null
  const start = (term: number): RunningProgram => {
    const started = runProgram(words, { ...env, PINSET_TERM: String(term) })
    // After `stop`, the command has not ended by itself.
    const end = (): void => void (program === started && finished.abort())
    started.ended.then(end, end)
    return started
  }
  try {
    for await (const leader of leaders(context, AbortSignal.any([context.signal, finished.signal]))) {
      if (leader?.isHere === true) {
        program ??= start(leader.term)
        continue
      }
      if (program !== null) {
        context.note(`this peer does not lead any more; stopping ${words[0]}`)
        const stopping = program
        program = null
        await stopping.stop(killAfter)
      }
      if (leader === null) continue
      if (!wait) return
      context.note(`another peer leads; ${words[0]} starts when this peer leads`)
    }
    // Like `pinset start`, this is a service that somebody has stopped.
    if (interrupt.aborted) return
    context.signal.throwIfAborted()
    const code = (await program?.ended) ?? 0
    if (code !== 0) throw new CommandError(`${words[0]} has ended with exit code ${code}`, { exitCode: code })
  } finally {
    await program?.stop(killAfter)
  }
}

/** If the peer does not respond, it may not lead any more. */
async function* leaders(context: Context, signal: AbortSignal): AsyncGenerator<Leader> {
  let peerId = ''
  let problem = ''
  const connect = async (): Promise<PinsetClient> => {
    const client = context.connect()
    // A peer whose process was paused may not know yet that another peer leads. This read fails unless a majority confirms the leader.
    await client.countPins({ consistency: 'linearizable', signal })
    ;({ peerId } = await client.cluster({ signal }))
    return client
  }
  for await (const event of follow(connect, { signal })) {
    if (event.kind === 'leader') {
      problem = ''
      yield event.leader === null ? null : { isHere: event.leader === peerId, term: event.term }
    } else if (event.kind === 'lost') {
      const message = messageOf(event.error)
      if (message !== problem) context.note(`waiting for the peer: ${message}`)
      problem = message
      yield null
    }
  }
}
