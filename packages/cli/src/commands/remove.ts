/**
 * `pinset rm`, and the same as `pinset pin rm`. They remove requests. The content stays while another request wants it.
 */
import type { IpfsPath, ListedRequest, PinsetClient } from '@pinset/client'
import { KEEP_ALL, NO_REVISION, type Pin, UNDATED, UNNAMED } from '@pinset/interface'
import { attempt, countText, nameKey, toPlacement, visibilityOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError, EXIT, refusal } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import { OWNER_OPTION, versionCount } from '../options/arguments.ts'
import { parseContent, someOf } from '../options/names.ts'
import type { FoundName, PinNames } from '../options/pin-names.ts'
import { commandText, requestText, versionText } from '../output/format.ts'
import { noteDomains } from '../views/pin-notes.ts'
import { WAIT_OPTIONS, waitAndPrint } from './wait-flags.ts'

/** How long the command waits for the verification of a successor, without `--wait`. */
const RELEASE_WAIT_MS = 3_000
const RELEASE_PAUSE_MS = 100
const FIND = { isChange: true, hint: 'nothing was removed; `pinset ls` lists the names' }

type Removal =
  | { readonly kind: 'request'; readonly request: ListedRequest }
  | { readonly kind: 'old'; readonly name: string; readonly versions: number }
  /** All requests of an owner for some content. They are not known for a path. */
  | { readonly kind: 'content'; readonly content: CID | IpfsPath; readonly requests: readonly ListedRequest[] }

interface Removed {
  readonly pin: Pin
  readonly requests: readonly ListedRequest[]
  readonly revision: number
}

/** All requests that the command has removed, by `nameKey`. */
type RemovedByName = ReadonlyMap<string, readonly ListedRequest[]>

const OPTIONS = {
  '--all': { about: 'remove all versions of a name; for a CID: the pins of all owners', conflicts: 'keep' },
  '--keep <n>': {
    about: 'remove all but the newest n complete versions, as soon as the newest is verified',
    parse: versionCount,
  },
  '--successor <pin>': { about: 'remove the pins as soon as this pin is verified', conflicts: 'keep' },
  ...OWNER_OPTION,
  ...WAIT_OPTIONS,
} as const

type RemoveFlags = Flags<typeof OPTIONS>

export const REMOVE: Command = {
  summary: 'Stop keeping files or folders',
  description:
    'Stop keeping files or folders on the machines of the cluster. Your own copies outside of the cluster stay. If one of several pins is not found, nothing is removed.',
  arguments: { '<pin...>': 'NAME, NAME@VERSION, CID or path of the pin' },
  options: OPTIONS,
  examples: ['pinset rm photos', 'pinset rm photos@2', 'pinset rm photos --keep 3'],
  run: (context, wanted: string[], flags: RemoveFlags) => new Remover(context, flags).run(wanted),
}

class Remover {
  readonly #context: Context
  readonly #client: PinsetClient
  readonly #names: PinNames
  readonly #flags: RemoveFlags

  constructor(context: Context, flags: RemoveFlags) {
    this.#context = context
    this.#client = context.client
    this.#names = context.names
    this.#flags = flags
  }

  async run(wanted: readonly string[]): Promise<void> {
    const { keep } = this.#flags
    if (keep === KEEP_ALL) throw new CommandError('--keep all removes nothing; write a number of versions')

    const removals = await this.#findAll(wanted)
    const successor = await this.#findSuccessor()
    if (successor !== undefined) checkSuccessor(removals, successor)

    const removed: Removed[] = []
    for (const removal of removals) {
      try {
        for await (const each of this.#remove(removal, successor)) removed.push(each)
      } catch (error) {
        if (removed.length > 0) {
          this.#context.note(`removed ${countText(removed.length, 'pin')}; stopped at ${labelOf(removal)}`)
        }
        throw error
      }
    }

    const staying = keep === undefined && successor === undefined ? new Set() : await this.#waitForRelease(removed)
    const requests = removed.flatMap((each) => each.requests)
    const byName = Map.groupBy(requests, nameKey)
    for (const each of removed) {
      if (!staying.has(each)) await this.#report(each, byName)
    }
    await noteDomains(this.#context, requests)
  }

  /** Finds all pins before one is removed, so that a wrong name changes nothing. Returns each request once. */
  async #findAll(wanted: readonly string[]): Promise<readonly Removal[]> {
    const found = new Map<string, Removal>()
    for (const text of wanted) {
      for (const removal of await this.#find(text, wanted.length > 1)) {
        found.set(removal.kind === 'request' ? removal.request.id : labelOf(removal), removal)
      }
    }

    const removals = [...found.values()].filter(
      (each) => each.kind !== 'request' || found.get(each.request.cid.toString())?.kind !== 'content',
    )
    return this.#flags.ifModifiedIndex === undefined ? removals : [await this.#asContent(removals)]
  }

  async #find(text: string, isOneOfMany: boolean): Promise<readonly Removal[]> {
    const { keep, all = false } = this.#flags
    const given = attempt(() => parseContent(text))
    if (typeof given === 'string' && keep === undefined) {
      // Only the peer can find the CID of a path.
      if (!isOneOfMany) return [{ kind: 'content', content: given, requests: [] }]
      throw new CommandError(`nothing was removed: with several pins, name the CID of ${given}, not its path`)
    }

    const { request, ...found } = await this.#names.find(text, FIND)
    const { cid, path, hasNumber } = found
    if (path !== '') {
      throw new CommandError(
        `nothing was removed, because a pin can only be removed as a whole. Add the folder again without ${path}; older versions still have it`,
      )
    }
    if (keep !== undefined && (request === undefined || hasNumber)) {
      throw new CommandError('nothing was removed, because --keep needs a name, without a version')
    }
    if (request !== undefined) return this.#versionsOf({ ...found, request })

    const { owner } = this.#context.options
    const requests = await (all ? this.#names.requests({ cid, owner }) : this.#names.ownRequests(cid))
    if (requests.length > 0 || !isOneOfMany) return [{ kind: 'content', content: cid, requests }]

    const hint = await this.#names.otherVersionHint(cid)
    throw refusal(`${cid.toString()} is not pinned; nothing was removed${hint ? `; ${hint}` : ''}`)
  }

  /** A forgotten `--keep` must not remove the backups of a year. */
  #versionsOf({ request, versions, hasNumber }: FoundName): readonly Removal[] {
    const { name } = request
    if (this.#flags.keep !== undefined) return [{ kind: 'old', name, versions: versions.length }]
    if (hasNumber || versions.length === 1) return [{ kind: 'request', request }]
    if (this.#flags.all === true) return versions.toReversed().map((each) => ({ kind: 'request', request: each }))

    const list = commandText('versions', this.#context.options.owner, name)
    throw new CommandError(
      `nothing was removed, because ${name} has ${versions.length} versions; ${list} lists them. Choose with NAME@VERSION, --keep or --all`,
    )
  }

  /** The modified index belongs to a CID. */
  async #asContent([removal, ...others]: readonly Removal[]): Promise<Removal> {
    if (removal?.kind === 'content' && others.length === 0) return removal
    if (removal?.kind === 'request' && others.length === 0) {
      const requests = await this.#names.ownRequests(removal.request.cid)
      if (requests.length === 1) return { kind: 'content', content: removal.request.cid, requests }
    }
    throw new CommandError('--if-modified-index takes only one pin, because each CID has another index; name the CID')
  }

  async #findSuccessor(): Promise<ListedRequest | undefined> {
    if (this.#flags.successor === undefined) return undefined

    const { cid, request } = await this.#names.findWhole(this.#flags.successor, FIND)
    const successor = request ?? (await this.#names.ownRequests(cid))[0]
    if (successor !== undefined) return successor
    throw refusal(`the successor ${cid.toString()} is not pinned; pin it first`)
  }

  async *#remove(removal: Removal, successor: ListedRequest | undefined): AsyncGenerator<Removed> {
    const { options } = this.#context
    if (removal.kind === 'request') {
      const { revision } = await this.#client.rmRequest(removal.request.id, { successor: successor?.id })
      return yield { pin: requestToPin(removal.request), requests: [removal.request], revision }
    }

    if (removal.kind === 'content') {
      // Without an owner, the call of an administrator removes the requests of all owners.
      const owner = this.#flags.all === true ? options.owner : await this.#names.owner()
      const write = { ifModifiedIndex: this.#flags.ifModifiedIndex, owner, successor: successor?.cid }
      return yield { ...(await this.#client.unpin(removal.content, write)), requests: removal.requests }
    }

    const old = await this.#client.prune(removal.name, { owner: options.owner, keep: this.#flags.keep })
    const left = removal.versions - old.length
    if (left > (this.#flags.keep ?? 1)) {
      this.#context.note(
        `${left} versions of ${removal.name} stay, because a version does not replace others if it is partial, has the same date, or has weaker options; see ${commandText('versions', options.owner, removal.name)}`,
      )
    } else if (old.length === 0) {
      this.#context.note(`${removal.name} has no older versions to remove`)
    }

    for (const request of old.toSorted((a, b) => a.version - b.version)) {
      yield { pin: requestToPin(request), requests: [request], revision: NO_REVISION }
    }
  }

  /** @returns the pins that still wait for their successor. */
  async #waitForRelease(removed: readonly Removed[]): Promise<ReadonlySet<Removed>> {
    const { wait = false, waitTimeout = Infinity } = this.#flags
    const untilMs = performance.now() + (wait ? waitTimeout : RELEASE_WAIT_MS)
    const staying = new Set(removed)
    const isWaiting = async ({ pin, requests, revision }: Removed): Promise<boolean> =>
      (await this.#names.requests({ cid: pin.cid, minRevision: revision })).some(
        ({ id, successor }) => successor !== null && (requests.length === 0 || requests.some((own) => own.id === id)),
      )

    for (;;) {
      for (const each of staying) {
        if (!(await isWaiting(each))) staying.delete(each)
      }
      if (staying.size === 0) return staying
      if (performance.now() > untilMs) break

      if (wait) this.#context.progress.show('waiting until the new version is verified')
      await sleep(RELEASE_PAUSE_MS, undefined, { signal: this.#context.signal })
    }

    const text = `${countText(staying.size, 'old version stays', 'old versions stay')} until the new version is complete and verified; the cluster then removes ${staying.size === 1 ? 'it' : 'them'} by itself. \`pinset status\` shows the progress`
    if (wait) throw new CommandError(text, { exitCode: EXIT.timedOut })
    this.#context.note(text)
    return staying
  }

  async #report({ pin, requests, revision }: Removed, byName: RemovedByName): Promise<void> {
    const context = this.#context
    const flags = this.#flags
    context.progress.remove()
    const rest = await this.#names.requests({ cid: pin.cid, minRevision: revision })

    // At this moment, the status still shows peers that have the pin.
    if (context.isTerminal && flags.status && (flags.wait !== true || rest.length > 0)) {
      for (const request of requests.length > 0 ? requests : [pin]) {
        context.note(await this.#undoText(request, rest, byName))
      }
    } else {
      const wait = flags.wait === true && rest.length === 0
      await waitAndPrint(context, { ...flags, wait }, { pin, revision, target: 'unpinned' })
    }
    if (rest.length === 0) return

    const owner = await this.#names.owner()
    const others = someOf(rest.map((request) => requestText(request, owner))).join(', ')
    context.note(`the content stays, because ${others} ${rest.length === 1 ? 'wants' : 'want'} it`)
  }

  async #undoText(
    removed: ListedRequest | Pin,
    rest: readonly ListedRequest[],
    byName: RemovedByName,
  ): Promise<string> {
    const { name } = removed
    const cid = removed.cid.toString()
    const reader = await this.#names.owner()
    const { owner, createdMs } = 'id' in removed ? removed : { owner: reader, createdMs: UNDATED }
    const [newest] = name === UNNAMED ? [] : await this.#names.requests({ name, owner, limit: 1 })
    const undelete = (options: readonly string[], what: string): string =>
      commandText(['undelete', ...options].join(' '), owner === reader ? this.#context.options.owner : owner, what)

    const versions = byName.get(nameKey({ owner, name })) ?? []
    if ('id' in removed && name !== UNNAMED && newest === undefined && versions.length > 1) {
      const hint = removed === versions.at(-1) ? `; to bring all versions back: ${undelete(['--all'], name)}` : ''
      return `removed ${requestText(removed, reader)}${hint}`
    }

    const isSimple = !('id' in removed) || (newest === undefined && removed.version <= 1 && owner === reader)
    const text = `removed ${isSimple || name === UNNAMED ? name || cid : requestText(removed, reader)}`

    // A later version has this content.
    if (rest.some((other) => other.name === name && other.owner === owner && other.createdMs >= createdMs)) return text
    return `${text}; to bring it back: ${undelete(undoOptions(removed, newest), isSimple && name !== UNNAMED ? name : cid)}`
  }
}

/** The peer checks each pin again, but by then the earlier pins have got their successor. */
function checkSuccessor(removals: readonly Removal[], successor: ListedRequest): void {
  const requests = removals.flatMap((each) => {
    if (each.kind === 'old') return []
    return each.kind === 'request' ? each.request : each.requests
  })

  const label = versionText(successor)
  if (requests.some(({ id }) => id === successor.id)) {
    throw new CommandError(
      `nothing was removed, because ${label} cannot be its own successor; name only the other pins`,
    )
  }
  if (successor.mode === 'direct' && requests.some(({ mode }) => mode === 'recursive')) {
    throw refusal(
      `nothing was removed, because the cluster keeps only the first block of the successor; pin ${label} recursively first`,
    )
  }
}

/** A public name takes no private version back. */
function undoOptions(removed: ListedRequest | Pin, newest: ListedRequest | undefined): readonly string[] {
  if (newest?.nameVisibility !== 'public') return []
  return visibilityOf(removed) === 'public' ? ['--public'] : ['--name', 'NEW-NAME']
}

function labelOf(removal: Removal): string {
  if (removal.kind === 'request') return versionText(removal.request)
  return removal.kind === 'old' ? removal.name : removal.content.toString()
}

/** The pin that the cluster would have with only this request. */
function requestToPin({ bytes: _bytes, ...request }: ListedRequest): Pin {
  return { ...request, placement: toPlacement(request), timestampMs: request.createdMs }
}
