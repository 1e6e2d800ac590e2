/**
 * Dials the addresses of a peer in parallel, each a little later than the one before it. The first connection wins.
 *
 * @see https://www.rfc-editor.org/rfc/rfc8305 (Happy Eyeballs), section 5
 */
import type { Advise, MultiaddrText, PeerId } from '@pinset/interface'

import { dialFailure, type FailedAddress } from './dial-failure.ts'

const ATTEMPT_DELAY_MS = 250
/**
 * An address that has accepted the TCP connection gets more time, because a second connection would be closed again.
 */
const HANDSHAKE_DELAY_MS = 2_000

interface ParallelDial {
  /** Null: any peer. */
  readonly peer: PeerId | null
  readonly addresses: readonly MultiaddrText[]
  readonly advise: Advise | undefined
}

/** Dials one address. Calls `onResponse` when the TCP connection is made. */
type DialOne<Connection> = (address: MultiaddrText, signal: AbortSignal, onResponse: () => void) => Promise<Connection>

/** Gives `dial` a signal that is never aborted after its end, because libp2p leaves the signal with the socket. */
export async function limitDial<Result>(
  stop: AbortSignal,
  timeoutMs: number,
  dial: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  stop.throwIfAborted()

  const dialling = new AbortController()
  const abort = (): void => dialling.abort(stop.reason ?? new DOMException('the dial has timed out', 'TimeoutError'))
  const timer = setTimeout(abort, timeoutMs)
  stop.addEventListener('abort', abort)

  try {
    return await dial(dialling.signal)
  } finally {
    clearTimeout(timer)
    stop.removeEventListener('abort', abort)
  }
}

/** @throws {Error} when all addresses have failed. The message says what happened at each address. */
export async function dialInParallel<Connection>(
  { peer, addresses, advise }: ParallelDial,
  dialOne: DialOne<Connection>,
  signal: AbortSignal,
): Promise<Connection> {
  if (addresses.length === 0) throw new Error('its addresses are not known')

  const result = Promise.withResolvers<Connection>()
  const attempts: AbortController[] = []
  const failed: FailedAddress[] = []
  let timer: NodeJS.Timeout | undefined
  let isDone = false

  function dialNextAfter(delayMs: number): void {
    clearTimeout(timer)
    if (!isDone) timer = setTimeout(dialNext, delayMs)
  }

  function dialNext(): void {
    const address = addresses[attempts.length]
    if (address === undefined) return

    const attempt = new AbortController()
    attempts.push(attempt)
    dialNextAfter(ATTEMPT_DELAY_MS)

    let responded = false
    const onResponse = (): void => {
      responded = true
      dialNextAfter(HANDSHAKE_DELAY_MS)
    }
    dialOne(address, AbortSignal.any([signal, attempt.signal]), onResponse).then(
      (connection) => succeed(attempt, connection),
      (error: unknown) => fail({ address, error, responded }),
    )
  }

  function succeed(winner: AbortController, connection: Connection): void {
    if (isDone) return

    for (const attempt of attempts) {
      if (attempt !== winner) attempt.abort()
    }
    isDone = true
    result.resolve(connection)
  }

  function fail(failure: FailedAddress): void {
    failed.push(failure)
    if (failed.length < addresses.length) {
      dialNextAfter(0)
      return
    }

    // The same order each time, so that the log has the message only once.
    failed.sort((a, b) => addresses.indexOf(a.address) - addresses.indexOf(b.address))
    result.reject(dialFailure(peer, failed, advise))
  }

  dialNext()
  try {
    return await result.promise
  } finally {
    clearTimeout(timer)
  }
}
