/** Logs each problem with a peer once. Refusals and failed dials repeat several times a second. */
import type { LogFields, Logger } from '@pinset/interface'
import QuickLru from 'quick-lru'

const MAX_NOTICES = 1_000

export class NoticeLog {
  readonly #logger: Logger
  readonly #said = new QuickLru<string, true>({ maxSize: MAX_NOTICES })

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** @param topic - notices with the same topic are logged once, so it must not change with every attempt. */
  warn(peer: string, topic: string, message: string, fields: LogFields = {}): void {
    const key = `${peer} ${topic}`
    if (this.#said.has(key)) return
    this.#said.set(key, true)
    this.#logger.warn(message, { peer, ...fields })
  }

  /**
   * The peer works again, so log its next problem.
   *
   * @returns the topics that had been logged.
   */
  forget(peer: string): readonly string[] {
    const prefix = `${peer} `
    const said = [...this.#said.keys()].filter((key) => key.startsWith(prefix))
    for (const key of said) this.#said.delete(key)
    return said.map((key) => key.slice(prefix.length))
  }
}
