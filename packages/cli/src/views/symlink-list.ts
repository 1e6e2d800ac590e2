/** Warnings about symbolic links. */
import { countText, numberText } from '@pinset/model'

import type { Context } from '../context.ts'

const MAX_NAMED = 10

/** Counts links, and keeps the first ones for a warning. An empty list prints nothing. */
export class SymlinkList {
  readonly #lines: string[] = []
  #count = 0

  add(path: string, target: Uint8Array): void {
    this.#count += 1
    if (this.#count <= MAX_NAMED) this.#lines.push(`  ${path} -> ${Buffer.from(target).toString()}`)
  }

  warnOfMissingContent(context: Context): void {
    const subject = countText(this.#count, 'symbolic link leads', 'symbolic links lead')
    this.#warn(context, `${subject} to content that is not added`)
  }

  warnOfGateway(context: Context): void {
    this.#warn(
      context,
      `${countText(this.#count, 'symbolic link')} will not work for visitors, because the gateway follows no links`,
    )
  }

  #warn(context: Context, problem: string): void {
    if (this.#count === 0) return

    context.note(`warning: ${problem}:`)
    for (const line of this.#lines) context.note(line)
    if (this.#count > MAX_NAMED) context.note(`  and ${numberText(this.#count - MAX_NAMED)} more`)
    context.note('to store the content instead of the links, add the folder again with --dereference-symlinks')
  }
}
