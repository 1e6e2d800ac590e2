/** Events that wait for a paused process, and their order when the process continues. */
import type { Random } from './random.ts'

export interface Waiting {
  readonly source: string
  readonly run: () => void
  /** Called if the process ends first. */
  readonly gone: () => void
}

/** The events of each source keep their order. Events of different sources are mixed. */
export function interleaved(backlog: readonly Waiting[], random: Random): Waiting[] {
  const bySource = Map.groupBy(backlog, ({ source }) => source)
  const turns = random.shuffle(backlog.map(({ source }) => source))
  return turns.map((source) => bySource.get(source)?.shift() as Waiting)
}
