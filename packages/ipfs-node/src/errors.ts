/** A call has failed, and the message tells the caller why. */
export class NodeError extends Error {
  override readonly name = 'NodeError'
}
