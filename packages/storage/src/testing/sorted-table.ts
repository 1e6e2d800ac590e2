/** Sorted keys with their values. */
import type { BatchOperation, KeyRange, KeyValue } from '../key-value.ts'
import { EMPTY, plain, toText } from '../record/bytes.ts'

interface Cell {
  /** The key as Latin-1 text: it has the same order as the bytes. */
  readonly text: string
  readonly entry: KeyValue
}

export class SortedTable {
  #cells: readonly Cell[]
  #isShared: boolean

  constructor(cells: readonly Cell[] = []) {
    this.#cells = cells
    this.#isShared = true
  }

  get bytes(): number {
    return this.#cells.reduce((sum, { entry }) => sum + entry.key.length + entry.value.length, 0)
  }

  /** A copy that does not change. The data is really copied only at the next change. */
  freeze(): SortedTable {
    this.#isShared = true
    return new SortedTable(this.#cells)
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const text = toText(key)
    const cell = this.#cells[this.#position(text)]
    return cell?.text === text ? cell.entry.value : undefined
  }

  apply(operations: readonly BatchOperation[]): void {
    const cells = this.#own()
    for (const operation of operations) {
      const text = toText(operation.key)
      const at = this.#position(text)
      const replaced = cells[at]?.text === text ? 1 : 0
      if (operation.kind === 'delete') cells.splice(at, replaced)
      else cells.splice(at, replaced, { text, entry: { key: plain(operation.key), value: plain(operation.value) } })
    }
  }

  /** The entries in this range, in order. */
  range({ gt, gte, lt, reverse, limit = Infinity }: KeyRange = {}): readonly KeyValue[] {
    const low = this.#position(gt === undefined ? toText(gte ?? EMPTY) : `${toText(gt)}\0`)
    const high = lt === undefined ? this.#cells.length : this.#position(toText(lt))
    const cells = reverse
      ? this.#cells.slice(Math.max(low, high - limit), high).toReversed()
      : this.#cells.slice(low, Math.min(high, low + limit))
    return cells.map(({ entry }) => entry)
  }

  #own(): Cell[] {
    if (this.#isShared) {
      this.#cells = [...this.#cells]
      this.#isShared = false
    }
    return this.#cells as Cell[]
  }

  #position(text: string): number {
    let low = 0
    let high = this.#cells.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#cells[middle] as Cell).text < text) low = middle + 1
      else high = middle
    }
    return low
  }
}
