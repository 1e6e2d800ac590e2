/** A call has failed, and the message tells the caller why. */
export class NodeError extends Error {
  override readonly name = 'NodeError'
}

export function toError(value: unknown): Error {
  return value instanceof Error ? value : new Error(String(value))
}
