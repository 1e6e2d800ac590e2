import type { LocalReplica } from '../../src/local-replica.ts'

/** A replica that has only what the part under test uses. */
export function partOfReplica(parts: { readonly [Name in keyof LocalReplica]?: unknown }): LocalReplica {
  return parts as unknown as LocalReplica
}
