/**
 * A simple checker for histories with a few operations, which is obviously correct. It tries every order, every choice
 * of unknown operations that happened, and every relevant log index for operations with an unknown index. It shares no
 * code with the real checker: it runs a simple machine, and compares the responses of the machine with the history.
 */
import type { Reply, Call, Operation } from './history.ts'

interface Machine {
  readonly pin: { readonly content: string; readonly direct: boolean; readonly modifiedIndex: number } | null
  /** The last used index. */
  readonly index: number
}

/** @param operations - all for one CID. Operations that certainly did not happen must be left out. */
export function isLinearizable(operations: readonly Operation[]): boolean {
  const mentioned = [...new Set(operations.flatMap(indexesOf))]
  return canFinish({ pin: null, index: 0 }, operations, mentioned)
}

function canFinish(machine: Machine, left: readonly Operation[], mentioned: readonly number[]): boolean {
  if (left.every(({ fate }) => fate.kind === 'unknown')) {
    return true
  }
  return left.some((next) => {
    const isLate = left.some(({ fate }) => fate.kind === 'answered' && fate.returnedAt < next.invokedAt)
    if (isLate) {
      return false
    }
    const rest = left.filter((other) => other !== next)
    return possibleIndexes(machine, next, mentioned).some((index) => {
      const { response, after } = run(machine, next.call, index)
      return (next.fate.kind !== 'answered' || agree(response, next.fate.response)) && canFinish(after, rest, mentioned)
    })
  })
}

function possibleIndexes({ index }: Machine, { call, fate }: Operation, mentioned: readonly number[]): number[] {
  const first = call.kind === 'read' ? index : index + 1
  const told = fate.kind === 'answered' ? fate.response.revision : null
  const candidates = told === null ? [first, ...mentioned] : [told]
  return [...new Set(candidates)].filter((candidate) => candidate >= first)
}

function run(machine: Machine, call: Call, revision: number): { readonly response: Reply; readonly after: Machine } {
  const { pin } = machine
  const same = { ...machine, index: revision }
  if (call.kind === 'read') {
    return {
      response:
        pin === null
          ? { kind: 'absent', revision }
          : { kind: 'present', content: pin.content, modifiedIndex: pin.modifiedIndex, revision },
      after: same,
    }
  }
  const modifiedIndex = pin === null ? 0 : pin.modifiedIndex
  if (call.ifModifiedIndex !== null && call.ifModifiedIndex !== modifiedIndex) {
    return { response: { kind: 'conflict', modifiedIndex, revision }, after: same }
  }
  if (call.kind === 'unpin') {
    return pin === null
      ? { response: { kind: 'not-pinned', revision }, after: same }
      : { response: { kind: 'unpinned', content: pin.content, revision }, after: { ...same, pin: null } }
  }
  if (pin !== null && pin.content === call.content) {
    return { response: { kind: 'pinned', changed: false, modifiedIndex, revision }, after: same }
  }
  const direct = call.mode === 'direct'
  if (pin !== null && !pin.direct && direct) {
    return { response: { kind: 'refused', revision }, after: same }
  }
  return {
    response: { kind: 'pinned', changed: true, modifiedIndex: revision, revision },
    after: { ...same, pin: { content: call.content, direct, modifiedIndex: revision } },
  }
}

function agree(response: Reply, told: Reply): boolean {
  const fields = new Map<string, unknown>(Object.entries(response))
  return Object.entries(told).every(([name, value]) => value === null || fields.get(name) === value)
}

function indexesOf({ call, fate }: Operation): number[] {
  const told = fate.kind === 'answered' ? fate.response : null
  return [
    call.kind === 'read' ? null : call.ifModifiedIndex,
    told?.revision,
    told !== null && 'modifiedIndex' in told ? told.modifiedIndex : null,
  ].filter((index) => typeof index === 'number')
}
