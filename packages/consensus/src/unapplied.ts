/** What the commands that are in the log, but not in the pinset, may change. See `Consensus.unapplied`. */
import type { EntrySubject, PinMode, UnappliedEntries } from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import type { UnappliedCommands } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'

import { listCids, type PinsetCommand } from './codec/command-codec.ts'
import { type Extension, readExtensionRequest } from './machine/extension.ts'

export async function findUnapplied(
  extensions: readonly Extension[],
  visitUnapplied: (visit: (command: PinsetCommand) => void) => Promise<UnappliedCommands>,
): Promise<UnappliedEntries> {
  const affected = new Affected(extensions)
  const commands = await visitUnapplied(affected.add)
  /** Forgets the commands once a leader has decided about them. */
  const isKnown = (): boolean => {
    if (!commands.isDecided()) return commands.isComplete
    affected.pins.clear()
    affected.unpins.length = 0
    affected.subjects.clear()
    return true
  }
  return {
    lastIndex: commands.lastIndex,
    pins: () => (isKnown() && !commands.isDataLost() ? [...affected.pins.values()] : null),
    unpins: () => (commands.isDecided() ? [] : [...affected.unpins]),
    mayChange: (subject) => !isKnown() || (affected.subjects.size > 0 && affected.subjects.has(keyOf(subject))),
  }
}

/** Everything that some commands change. */
class Affected {
  readonly pins = new Map<string, { readonly cid: CID; readonly mode: PinMode | undefined }>()
  readonly unpins: CID[] = []
  readonly subjects = new Set<string>()
  readonly #extensions: readonly Extension[]

  constructor(extensions: readonly Extension[]) {
    this.#extensions = extensions
  }

  readonly add = ({ request, shards = [] }: PinsetCommand): void => {
    for (const { cid } of shards) this.#keep(cid, 'recursive')

    switch (request.kind) {
      case 'pin':
      case 'pin-many':
        for (const { cid, mode, owner, name, visibility } of request.kind === 'pin' ? [request.pin] : request.pins) {
          this.#keep(cid, mode)
          this.#change({ kind: 'pin', cid })
          if (visibility === 'private') this.#change({ kind: 'name', owner, name })
        }
        return
      case 'unpin':
      case 'unpin-many':
        for (const cid of listCids(request)) {
          this.unpins.push(cid)
          this.#change({ kind: 'pin', cid })
        }
        return
      case 'update-many':
        return listCids(request).forEach((cid) => this.#keep(cid, undefined))
      case 'extension': {
        const { extension, command } = readExtensionRequest(this.#extensions, request)
        const key = extension.restricts?.(command)
        if (key !== undefined) this.#change({ kind: 'extension', name: extension.name, key })
        return
      }
      case 'rename':
        // A later command may make a version private under its new name.
        return this.#change({ kind: 'name', owner: request.owner, name: request.name })
      case 'defaults':
      case 'set-quota':
        return
    }
  }

  #keep(cid: CID, mode: PinMode | undefined): void {
    const known = this.pins.get(bytesKey(cid.bytes))?.mode
    this.pins.set(bytesKey(cid.bytes), { cid, mode: known === 'recursive' ? known : (mode ?? known) })
  }

  #change(subject: EntrySubject): void {
    this.subjects.add(keyOf(subject))
  }
}

function keyOf(subject: EntrySubject): string {
  switch (subject.kind) {
    case 'pin':
      return `pin ${bytesKey(subject.cid.multihash.bytes)}`
    case 'name':
      return `name ${subject.owner}\0${subject.name}`
    case 'extension':
      return `extension ${subject.name} ${subject.key}`
  }
}
