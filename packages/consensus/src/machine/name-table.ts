/**
 * The settings of names. A name with settings accepts only writes that were decided from its present row. So no API,
 * and no peer that is behind, can go around the settings. The row counts the versions, and goes with the last one.
 */
import {
  type NameSettings,
  type NameUpdate,
  type OwnedName,
  type StoredRequest,
  UNNAMED,
  UNNUMBERED,
} from '@pinset/interface'
import { haveSameSettings, nameKey } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { ApplyContext, Table } from '@pinset/replica'
import { hash } from 'node:crypto'

import type { PinsetCommand } from '../codec/command-codec.ts'
import { nameUpdate, type LoggedRequest, nameSettings } from '../codec/pin-codec.ts'
import {
  hasListChanged,
  hashName,
  type NewestVersion,
  readNameIndex,
  recordListChange,
  recordNameChange,
} from './name-changes.ts'
import { countSettings, hasSettings } from './owner-table.ts'
import type { VersionCounter } from './version-counter.ts'

const MAX_KEY_BYTES = 1024

const settingsRow = createCodec(
  'settings row',
  pb.Name,
  nameUpdate.extend({ settings: nameSettings, versions: field.int({ min: 1 }) }),
)
export type SettingsRow = ValueOf<typeof settingsRow>

/** By `settingsKey`. In a backup, this table comes before the pins. */
export const SETTINGS: Table<SettingsRow> = { name: 'name-settings', ...settingsRow }

export function settingsKey(name: OwnedName): Uint8Array {
  const key = Buffer.from(nameKey(name))
  return key.length <= MAX_KEY_BYTES ? key : Buffer.from(hash('sha256', key))
}

/** Guards and updates the names for one command. */
export class NameWriter {
  readonly #command: PinsetCommand
  readonly #context: ApplyContext
  readonly #counter: VersionCounter
  /** Those of the command's names for which the decision of the writer is still right. */
  readonly #current: readonly NameUpdate[]
  /** The hashes of the names without settings that a list has changed. */
  readonly #listed: number[] = []

  constructor(command: PinsetCommand, context: ApplyContext, counter: VersionCounter) {
    this.#command = command
    this.#context = context
    this.#counter = counter
    this.#current = command.names.filter((name) => this.#isCurrent(name))
  }

  /** Whether all names of the command are still as its writer has read them. */
  get areCurrent(): boolean {
    return this.#current.length === this.#command.names.length
  }

  /** @param replaced - the request that `given` would replace. */
  allows(given: LoggedRequest, replaced: StoredRequest | undefined): boolean {
    const { names, request } = this.#command
    if (given.name === UNNAMED) return true
    if (findName(names, given) !== undefined) return findName(this.#current, given) !== undefined

    if (request.kind === 'pin') {
      if (this.#hasChanged(given)) return false
      // This is no new version. For example, an old one gets its successor.
      if (given.createdMs === replaced?.createdMs && given.visibility === replaced.visibility) return true
    }
    return this.#row(given) === undefined
  }

  settingsOf(name: OwnedName): NameSettings | undefined {
    return this.#row(name)?.settings
  }

  changesSettings(name: OwnedName): boolean {
    const decided = findName(this.#current, name)
    return decided !== undefined && !haveSameSettings(decided.settings, this.settingsOf(name))
  }

  /** Gives a new version its number and its date. Other requests stay as they are. */
  number(given: LoggedRequest): LoggedRequest {
    return this.#isNextVersion(given) ? this.#counter.number(given) : given
  }

  /** Call this after a request was written. */
  recordPut(request: StoredRequest, replaced: StoredRequest | undefined): void {
    let newest: NewestVersion | undefined
    if (this.#isNextVersion(request)) {
      newest = this.#counter.afterAppend(request, this.#command.ifNameUnchangedSince ?? 0)
    } else if (this.#isSingleVersion(request) && request.version === replaced?.version) {
      newest = this.#counter.afterChange(request, { isRemoved: false })
    }

    if (newest !== undefined && this.changesSettings(request)) newest = { ...newest, similarSince: this.#context.index }
    this.record(request, replaced === undefined ? 1 : 0, newest)
  }

  recordRemoval(request: StoredRequest): void {
    const newest = this.#isSingleVersion(request) ? this.#counter.afterChange(request, { isRemoved: true }) : undefined
    this.record(request, -1, newest)
  }

  /**
   * Records a change of the versions. The name gets the settings that the command has for it.
   *
   * @param added - the number of new versions. Negative for removed ones.
   * @param newest - undefined: the next writer must count the versions.
   */
  record(changed: OwnedName, added: number, newest?: NewestVersion): void {
    const { owner, name } = changed
    if (name === UNNAMED) return

    const { rows } = this.#context
    const row = this.#row(changed)
    const decided = findName(this.#current, changed)
    const known = row ?? decided
    if (known === undefined && this.#command.request.kind.endsWith('-many')) this.#listed.push(hashName(changed))
    else recordNameChange(this.#context, changed, newest)
    if (known === undefined) return

    const { settings } = decided ?? known
    const versions = known.versions + added
    const next = settings !== undefined && versions > 0 ? { owner, name, settings, versions } : undefined
    if (row === undefined && next === undefined) return

    rows.set(SETTINGS, settingsKey(changed), next)
    countSettings(rows, owner, Number(next !== undefined) - Number(row !== undefined))
  }

  /** Call this after the last request of a list. */
  finishList(): void {
    if (this.#listed.length > 0) recordListChange(this.#context, this.#listed)
  }

  #isSingleVersion({ name }: OwnedName): boolean {
    return name !== UNNAMED && !this.#command.request.kind.endsWith('-many')
  }

  #isNextVersion(request: OwnedName & Pick<StoredRequest, 'version'>): boolean {
    const { numbering, isNew } = this.#command
    const asksForNumber = numbering !== undefined && request.version !== UNNUMBERED
    return isNew && asksForNumber && this.#isSingleVersion(request)
  }

  /** See `NameConditions.numbering`. */
  #canAppend(name: NameUpdate, since: number): boolean {
    const { request, numbering } = this.#command
    if (numbering !== 'concurrent' || request.kind !== 'pin' || !this.#isNextVersion(request.pin)) return false
    return haveSameSettings(name.settings, this.settingsOf(name)) && this.#counter.canAppend(request.pin, since)
  }

  #row(name: OwnedName): SettingsRow | undefined {
    const { rows } = this.#context
    return hasSettings(rows, name.owner) ? rows.get(SETTINGS, settingsKey(name)) : undefined
  }

  #hasChanged(name: OwnedName): boolean {
    const since = this.#command.ifNameUnchangedSince
    return since !== null && readNameIndex(this.#context.rows, name) > since
  }

  #isCurrent(name: NameUpdate): boolean {
    const since = this.#command.ifNameUnchangedSince
    if (since === null) return false
    if (this.#hasChanged(name)) return this.#canAppend(name, since)

    // The first settings must not cover versions that their writer has not seen.
    const getsRow = name.settings !== undefined && this.#row(name) === undefined
    return !(getsRow && hasListChanged(this.#context.rows, name, since))
  }
}

function findName(names: readonly NameUpdate[], { owner, name }: OwnedName): NameUpdate | undefined {
  return names.find((each) => each.name === name && each.owner === owner)
}
