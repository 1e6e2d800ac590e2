/** Repinning changes only the allocated peers of a pin. So it never undoes what a user has changed in the meantime. */
import type { Pin } from '@pinset/interface'

import { Violation } from './violation.ts'

/** @param before - null: there was no pin any more. */
export function checkMoved(before: Pin | null, after: Pin, haveSameOptions: (a: Pin, b: Pin) => boolean): void {
  if (before === null || !haveSameOptions(before, after)) {
    const problem = before === null ? 'a user had removed it' : 'its options have changed'
    throw new Violation('moved pins', `${after.cid.toString()} got other holders, but ${problem}`)
  }
}
