/** The method of the client for sizes. */
import { USAGE } from '@pinset/endpoints'
import type { ReadOptions, Usage, UsageGroup } from '@pinset/interface'

import type { Http } from './http.ts'
import { readQuery } from './queries.ts'

/** The method for sizes. */
export interface UsageCalls {
  /**
   * Sums the sizes of the pins that the caller may see, at one revision. By name, the peer reads all these pins.
   *
   * @example
   * ```ts
   * for await (const { owner, bytes } of client.usage('owner')) console.log(owner, bytes)
   * ```
   */
  usage(by: UsageGroup, options?: ReadOptions): AsyncIterable<Usage>
}

export function usageCalls(http: Http): UsageCalls {
  return {
    usage: (by, options = {}) =>
      http.lines(USAGE.usage, { query: { ...readQuery(options), by }, signal: options.signal }),
  }
}
