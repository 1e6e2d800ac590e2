/**
 * Decides what a list may do to names with settings. A list never changes settings. It gives its own only to a name
 * without versions, and it needs `merge` for a name whose settings may belong to other content.
 */
import {
  ADMIN_OWNER,
  type ListedPin,
  type NameSettings,
  type NameUpdate,
  type OwnedName,
  type PinListOptions,
  type PinRequest,
  type PinsetView,
  UNNAMED,
} from '@pinset/interface'
import { findSettings, haveSameSettings, listedSettings, nameKey, withFactors } from '@pinset/model'

import { countVersions } from '../versions/read-name.ts'

/** Each needs about 100 bytes of memory. The later versions of further names need `merge`. */
const MAX_CREATED_NAMES = 1_000_000

interface LineChange {
  readonly request: ListedPin
  /** What the line would write. */
  readonly wanted: PinRequest
  /** The line changes no version that exists. */
  readonly isNew: boolean
}

export interface DecidedLines<Change extends LineChange> {
  /** With the settings of their names. */
  readonly accepted: readonly Change[]
  readonly refused: readonly (Change & { readonly reason: string })[]
  /** For `NameConditions.names`. */
  readonly names: readonly ListedName[]
}

interface ListedName extends NameUpdate {
  /** This list gives the name its settings, or has done so. */
  readonly isOwn: boolean
}

/** The names of one list. */
export class ListedNames {
  readonly #options: PinListOptions
  readonly #created = new Set<string>()

  constructor(options: PinListOptions) {
    this.#options = options
  }

  /** Divides the lines into those that their names allow, and those that they refuse. Writes nothing. */
  async decide<Change extends LineChange>(view: PinsetView, changes: readonly Change[]): Promise<DecidedLines<Change>> {
    const names = await this.#read(view, changes)
    const overfull = await this.#findOverfull(view, names, changes)

    const accepted: Change[] = []
    const refused: DecidedLines<Change>['refused'][number][] = []
    for (const change of changes) {
      const { request, wanted } = change
      const name = names.get(nameKey(wanted))
      if (name === undefined || (name.isOwn && haveSameSettings(name.settings, listedSettings(request.nameSettings)))) {
        accepted.push(change)
      } else if (this.#mayMerge(change, name, overfull.has(nameKey(name)))) {
        accepted.push({ ...change, wanted: underSettings(wanted, name.settings) })
      } else {
        refused.push({ ...change, reason: clashText(name) })
      }
    }
    return { accepted, refused, names: [...names.values()] }
  }

  /** Call this with the requests that the log has recorded. The list may then add more versions to its own names. */
  remember({ names }: DecidedLines<LineChange>, recorded: readonly PinRequest[]): void {
    const own = new Set(names.filter(({ isOwn }) => isOwn).map(nameKey))
    for (const key of recorded.map(nameKey)) {
      if (own.has(key) && this.#created.size < MAX_CREATED_NAMES) this.#created.add(key)
    }
  }

  #mayMerge({ request, isNew }: LineChange, { settings }: ListedName, isOverfull: boolean): boolean {
    const { merge = false, replace = false } = this.#options
    if (settings?.visibility === 'public') return merge

    // For example, an interrupted import goes on.
    const isSameFolder = Boolean(settings?.source) && haveSameSettings(settings, listedSettings(request.nameSettings))
    return merge || replace || (isNew && isSameFolder && !isOverfull)
  }

  /** The `nameKey` of each name that would get more versions than it keeps, unless this list has created the name. */
  async #findOverfull(
    view: PinsetView,
    names: ReadonlyMap<string, ListedName>,
    lines: readonly LineChange[],
  ): Promise<Set<string>> {
    const { merge = false, replace = false, signal } = this.#options
    const overfull = new Set<string>()
    if (merge || replace || names.size === 0) return overfull

    const newLines = lines.filter(({ isNew }) => isNew)
    for (const [key, added] of Map.groupBy(newLines, ({ wanted }) => nameKey(wanted))) {
      const name = names.get(key)
      if (!name?.settings?.keep || name.isOwn) continue

      const { keep } = name.settings
      const present = await countVersions(view, name, { signal, limit: keep })
      if (present + added.length > keep) overfull.add(key)
    }
    return overfull
  }

  /** The names that have settings in the pinset or in the list, by `nameKey`. */
  async #read(view: PinsetView, lines: readonly LineChange[]): Promise<Map<string, ListedName>> {
    const { signal } = this.#options
    const present = await findSettings(view, lines.map(nameOf))

    const names = new Map<string, ListedName>()
    for (const line of lines) {
      const name = { ...nameOf(line), versions: 0 }
      const key = nameKey(name)
      if (name.name === UNNAMED || names.has(key)) continue

      if (present.has(key)) {
        names.set(key, { ...name, settings: present.get(key), isOwn: this.#created.has(key) })
      } else if (line.request.nameSettings !== undefined) {
        const isOwn = (await countVersions(view, name, { signal, limit: 1 })) === 0
        names.set(key, { ...name, settings: isOwn ? listedSettings(line.request.nameSettings) : undefined, isOwn })
      }
    }
    return names
  }
}

function nameOf({ wanted: { owner = ADMIN_OWNER, name } }: LineChange): OwnedName {
  return { owner, name }
}

/** A list publishes nothing, so it takes only `private` from the name. */
function underSettings(wanted: PinRequest, settings: NameSettings | undefined): PinRequest {
  if (settings === undefined) return wanted
  const visibility = wanted.visibility ?? (settings.visibility === 'private' ? 'private' : undefined)
  return { ...wanted, ...withFactors(settings, wanted), visibility }
}

function clashText({ name, settings }: ListedName): string {
  const facts = [
    settings?.visibility !== undefined && `is ${settings.visibility}`,
    Boolean(settings?.keep) && 'removes its old versions',
    Boolean(settings?.source) && `comes from ${settings?.source}`,
  ]
  const fact = facts.filter(Boolean).join(', and ') || 'has other settings'
  const effect = settings?.visibility === 'public' ? ', which may replace its site' : ''
  return `the name ${JSON.stringify(name)} exists here, and ${fact}; free the name with \`pinset rename\`, make a separate copy of the whole list with --owner NAME, or add --merge to make this pin a version of it${effect}`
}
