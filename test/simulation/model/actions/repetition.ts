import type { Action } from './action.ts'

/** Repeats an earlier write with its `Idempotency-Key`. The model gets no wish, so nothing may change. */
export const repeat: Action = ({ home }, { age }) => {
  const send = home.keyedWrites.at(-1 - (age % home.keyedWrites.length))
  return send && { send, mayRefuse: { 'the key has expired, or the request is no longer valid': true } }
}
