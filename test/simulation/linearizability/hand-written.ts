/**
 * Functions to write small histories of one CID. `at(c, 1, 4, pin('a'), pinned(7))` is a call at moment 1 that returns
 * at moment 4.
 */
import type { Reply, Call, Operation } from './history.ts'

export function at(client: string, invokedAt: number, returnedAt: number, call: Call, response: Reply): Operation {
  return { client, key: 'cid', call, invokedAt, fate: { kind: 'answered', returnedAt, response }, note: '' }
}

/** An operation with an unknown result. */
export function open(client: string, invokedAt: number, call: Call): Operation {
  return { client, key: 'cid', call, invokedAt, fate: { kind: 'unknown' }, note: '' }
}

export function pin(content: string, ifModifiedIndex: number | null = null): Call {
  return { kind: 'pin', content, mode: 'recursive', ifModifiedIndex }
}

export function pinDirect(content: string): Call {
  return { kind: 'pin', content, mode: 'direct', ifModifiedIndex: null }
}

export function unpin(ifModifiedIndex: number | null = null): Call {
  return { kind: 'unpin', ifModifiedIndex }
}

export const read: Call = { kind: 'read' }

/** The pin was written at this revision. */
export function pinned(revision: number): Reply {
  return { kind: 'pinned', changed: true, modifiedIndex: revision, revision }
}

export function unchanged(modifiedIndex: number, revision: number): Reply {
  return { kind: 'pinned', changed: false, modifiedIndex, revision }
}

export function unpinned(content: string, revision: number): Reply {
  return { kind: 'unpinned', content, revision }
}

export function notPinned(revision: number): Reply {
  return { kind: 'not-pinned', revision }
}

export function conflict(modifiedIndex: number, revision: number): Reply {
  return { kind: 'conflict', modifiedIndex, revision }
}

export function refused(revision: number): Reply {
  return { kind: 'refused', revision }
}

export function present(content: string, modifiedIndex: number, revision: number): Reply {
  return { kind: 'present', content, modifiedIndex, revision }
}

export function absent(revision: number): Reply {
  return { kind: 'absent', revision }
}

/** A response without any index. */
export function vague(response: Reply): Reply {
  const told = 'modifiedIndex' in response && response.kind !== 'conflict' ? { modifiedIndex: null } : {}
  return { ...response, ...told, revision: null } as Reply
}
