/** The indexes of a peer contain exactly the keys of its pins. */
import { type IndexKey, type Row, type StateStore } from '@pinset/interface'
import type { NodeId } from '@pinset/raft'

import { Violation } from './violation.ts'

/** @param keysOf - the index keys that belong to the row of a pin. */
export async function checkIndexes(
  node: NodeId,
  state: Pick<StateStore, 'snapshot'>,
  keysOf: (row: Row) => readonly IndexKey[],
): Promise<void> {
  await using snapshot = await state.snapshot()
  const missing = new Set<string>()
  for await (const rows of snapshot.rows({ table: 'pin' })) {
    for (const key of rows.flatMap(keysOf)) missing.add(textOf(key))
  }
  for (const index of ['due', 'name', 'owner', 'successor']) {
    for await (const keys of snapshot.indexKeys({ index })) {
      const unknown = keys.map((key) => textOf({ index, key })).find((text) => !missing.delete(text))
      if (unknown !== undefined) throw new Violation('indexes', `${node} has the key ${unknown}, which no pin has`)
    }
  }
  const [first] = missing
  if (first !== undefined) throw new Violation('indexes', `${node} does not have the key ${first} of a pin`)
}

function textOf({ index, key }: IndexKey): string {
  return `${index} ${Buffer.from(key).toString('hex')}`
}
