import type { RaftRuntime } from '../../src/raft-runtime.ts'

/** A replica that has only what the part under test uses. */
export function partOfRuntime(parts: { readonly [Name in keyof RaftRuntime]?: unknown }): RaftRuntime {
  return parts as unknown as RaftRuntime
}
