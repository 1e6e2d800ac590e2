/**
 * What a cluster has promised, as a few plain maps. This file imports nothing of the product.
 *
 * A step tells the model what a user has asked for. Then `review` gets the pins that the cluster lists, and accepts
 * only the changes that these wishes and the rules of the names explain.
 */
import assert from 'node:assert/strict'

export const DAY_MS = 86_400_000
const REMOVED_STAYS_MS = 7 * DAY_MS

export type Content =
  | 'red'
  | 'green'
  | 'blue'
  /** A folder that contains `red`. */
  | 'album'
  /** A CAR file with the roots `green` and `blue`. */
  | 'pair'
  /** A folder with a file `.env`. */
  | 'secret'
  | 'empty'
  /** The store has room for only one of the two films. */
  | 'film'
  | 'sequel'
  /** Only the largest of three peers has room for it. So two copies need shards. */
  | 'archive'
  /** Nobody has its blocks, so a pin of it is never verified. */
  | 'absent'

/** The content itself, and all contents inside it. */
export function partsOf(content: Content): readonly Content[] {
  if (content === 'album') return ['album', 'red']
  if (content === 'pair') return ['pair', 'green', 'blue']
  return [content]
}

/** `OWNER/NAME`. The administrators are the owner `local`. Pins without a name have `OWNER/`. */
export type Name = `${string}/${string}`
export type Visibility = 'public' | 'private'
export type Address = 'domain' | 'ipns'

export const ownerOf = (name: Name): string => name.slice(0, name.indexOf('/'))
export const isUnnamed = (name: Name): boolean => name.endsWith('/')

export interface Pin {
  readonly name: Name
  readonly content: Content
  readonly createdMs: number
  readonly visibility: Visibility
  readonly copies: number
  readonly isPartial: boolean
  readonly isSharded: boolean
  /** Infinity: never. */
  readonly expiresMs: number
}

export interface Settings {
  readonly visibility?: Visibility | undefined
  /** 0: all versions. */
  readonly keep?: number | undefined
  readonly copies?: number | undefined
  readonly source?: string | undefined
}

/** A user has asked for a pin of this content under this name, or for a change of such a pin. */
export interface Wish {
  readonly name: Name
  readonly content: Content
  /** Only the pin with this date is meant. */
  readonly createdMs?: number
  /** What the pin must be afterwards. */
  readonly is: 'newest' | 'present' | 'optional'
  readonly visibility?: Visibility | undefined
  readonly copies?: number | undefined
  readonly shards?: 'needed' | 'allowed' | undefined
  readonly mayPublish?: boolean | undefined
  readonly mayPublishSecrets?: boolean | undefined
  readonly mayExpire?: boolean | undefined
  /** The pin may take the place of the owner's pins without a name for this content. */
  readonly replacesUnnamed?: boolean | undefined
  /** Afterwards, only so many versions stay. */
  readonly keep?: number | undefined
}

/** What the members agree on, and so what a backup contains. */
class State {
  /** By `keyOf`. */
  readonly pins = new Map<string, Pin>()
  /** The keys of the pins that may leave as soon as a newer version is verified. */
  readonly replaced = new Set<string>()
  readonly settings = new Map<Name, Settings>()
  readonly sites = new Map<Address, Name>()
  readonly denied = new Set<Content>()
  /** By owner. */
  readonly maxPins = new Map<string, number>()
  /** When each pin was removed. */
  readonly removed = new Map<Pin, number>()
  hasPublicList = false
  /** Pins that expire earlier must be gone. The time since a backup counts only after the cluster has run for a day. */
  passedMs = 0
}

export class Model {
  state = new State()
  backup: State | undefined
  nowMs = 0
  restoredMs = 0
  isOnHold = false
  /** What a restored cluster must not sign, until a person publishes it again. */
  readonly outdated = new Set<'ipns' | 'list'>()
  /** The content that must be in the store, and when a pin has last wanted it. */
  readonly stored = new Map<Content, number>()
  /** Followers may have copied this content. */
  readonly oncePublic = new Set<Content>()
  /** This content has had a pin that was no numbered version. */
  readonly oncePlain = new Set<Content>()
  readonly onceSharded = new Set<Content>()
  #wishes: Wish[] = []

  /** The oldest first. */
  get pins(): readonly Pin[] {
    return [...this.state.pins.values()].sort((a, b) => a.createdMs - b.createdMs)
  }

  /** The oldest first. */
  versions(name: Name): readonly Pin[] {
    return this.pins.filter((pin) => pin.name === name)
  }

  newest(name: Name): Pin | undefined {
    return isUnnamed(name) ? undefined : this.versions(name).at(-1)
  }

  settings(name: Name): Settings {
    return this.state.settings.get(name) ?? {}
  }

  hasSettings(name: Name): boolean {
    return Object.values(this.settings(name)).some(Boolean)
  }

  /** How many more pins the quota allows for the owner of this name. */
  room(name: Name): number {
    const own = this.pins.filter((pin) => ownerOf(pin.name) === ownerOf(name))
    return (this.state.maxPins.get(ownerOf(name)) ?? Infinity) - own.length
  }

  hasExpired(pin: Pin): boolean {
    return pin.expiresMs <= this.nowMs
  }

  isWanted(content: Content): boolean {
    return this.pins.some((pin) => partsOf(pin.content).includes(content))
  }

  isSharded(content: Content): boolean {
    return this.pins.some((pin) => pin.content === content && pin.isSharded)
  }

  /** Its shards have a number of copies, so it cannot go to all peers. */
  isSpread(content: Content): boolean {
    return this.isSharded(content) && this.pins.every((pin) => pin.content !== content || pin.copies > 0)
  }

  isPublic(content: Content): boolean {
    return this.pins.some((pin) => pin.visibility === 'public' && partsOf(pin.content).includes(content))
  }

  /** Whether an outsider gets the first block of this content. */
  isServed(content: Content): boolean {
    const { denied } = this.state
    if (this.isOnHold || denied.has(content)) return false

    const open = this.pins.filter((pin) => pin.visibility === 'public' && !denied.has(pin.content))
    return open.some((pin) => partsOf(pin.content).includes(content))
  }

  /** The content that a published name must serve. Undefined: there is a reason for a problem. */
  promisedAt(address: Address): Content | undefined {
    const name = this.state.sites.get(address)
    if (name === undefined || this.settings(name).visibility !== 'public') return undefined

    const newest = this.versions(name).findLast((pin) => !pin.isPartial && !this.hasExpired(pin))
    return newest?.visibility === 'public' && this.isServed(newest.content) ? newest.content : undefined
  }

  wish(wish: Wish): void {
    this.#wishes.push(wish)
  }

  /** Changes the given settings of a name. The others stay. */
  choose(name: Name, { visibility, keep, copies, source }: Settings): void {
    if (isUnnamed(name)) return

    const given = Object.entries({ visibility, keep, copies, source }).filter(([, value]) => value !== undefined)
    this.state.settings.set(name, { ...this.settings(name), ...Object.fromEntries(given) })
  }

  remove(pins: readonly Pin[]): void {
    for (const pin of pins) {
      this.state.pins.delete(keyOf(pin))
      this.state.replaced.delete(keyOf(pin))
      this.state.removed.set(pin, this.nowMs)
      if (this.versions(pin.name).length === 0) this.state.settings.delete(pin.name)
    }
  }

  replace(pins: readonly Pin[]): void {
    for (const pin of pins) this.state.replaced.add(keyOf(pin))
  }

  /** The versions that have `keep` newer versions, which are complete and last as long. */
  oldVersions(name: Name, keep: number): readonly Pin[] {
    return this.versions(name).filter((old) => {
      const successors = this.#newerThan(old).filter((pin) => !pin.isPartial && pin.expiresMs >= old.expiresMs)
      return successors.length >= keep
    })
  }

  /** Versions, settings and addresses move together. */
  rename(from: Name, to: Name): void {
    const { pins, replaced, settings, sites } = this.state
    for (const old of this.versions(from)) {
      const pin = { ...old, name: to }
      pins.delete(keyOf(old))
      pins.set(keyOf(pin), pin)
      if (replaced.delete(keyOf(old))) replaced.add(keyOf(pin))
    }

    settings.set(to, this.settings(from))
    settings.delete(from)
    for (const [address, name] of sites) {
      if (name === from) sites.set(address, to)
    }
  }

  /** From now on, the store may lack all content that no pin wants. */
  giveUpRemovedContent(): void {
    for (const content of this.stored.keys()) {
      if (!this.isWanted(content)) this.stored.delete(content)
    }
  }

  restore(backup: State): void {
    this.state = structuredClone(backup)
    this.restoredMs = this.nowMs
    this.isOnHold = true
    this.outdated.add('ipns').add('list')
    this.stored.clear()
  }

  /**
   * Takes over the pins that the cluster lists after a step.
   *
   * @throws {AssertionError} when a wish is not met, or a pin has come, changed or left without a reason.
   */
  review(listed: readonly Pin[]): void {
    const wishes = this.#wishes.splice(0)
    const keys = new Set(listed.map(keyOf))
    const findMissing = (): readonly Pin[] => this.pins.filter((pin) => !keys.has(keyOf(pin)))

    for (const pin of listed) this.#checkShards(pin, wishes)
    for (const pin of listed) this.#checkChange(pin, wishes)
    for (const pin of listed) this.state.pins.set(keyOf(pin), pin)

    // A pin of the content of an old version may move this version to the end.
    for (const pin of findMissing()) {
      if (wishes.some((wish) => wish.is === 'newest' && means(wish, pin))) this.state.pins.delete(keyOf(pin))
      else if (wishes.some((wish) => replacesUnnamed(wish, pin))) this.remove([pin])
    }
    for (const { name, keep } of wishes) {
      if (keep) this.replace(this.oldVersions(name, keep))
    }

    const missing = findMissing()
    for (const pin of missing) assert(this.#mayLeave(pin), `a pin has left unasked: ${describe(pin)}`)
    this.remove(missing)

    for (const wish of wishes) this.#checkMet(wish)
    this.#noteContent()
  }

  /** Shards belong to the content, so all its pins get them together. */
  #checkShards(pin: Pin, wishes: readonly Wish[]): void {
    const { content, isSharded } = pin
    const asked = wishes.find((wish) => wish.content === content)?.shards
    const isNeeded = this.isSharded(content) || asked === 'needed'

    assert(isSharded || !isNeeded, `a pin lacks shards: ${describe(pin)}`)
    assert(!isSharded || isNeeded || asked || content === 'archive', `a pin has got shards unasked: ${describe(pin)}`)
    if (isSharded) this.onceSharded.add(content)
  }

  #checkChange(pin: Pin, wishes: readonly Wish[]): void {
    const known = this.state.pins.get(keyOf(pin))
    const before = known && { ...known, isSharded: pin.isSharded }
    if (JSON.stringify(before) === JSON.stringify(pin)) return

    const wish = wishes.find((each) => means(each, pin))
    assert(wish, `a pin has ${before ? 'changed' : 'come'} unasked: ${describe(pin)}`)
    assert(before ?? this.room(pin.name) > 0, `a pin is above the quota: ${describe(pin)}`)

    if (pin.expiresMs < (before?.expiresMs ?? Infinity)) {
      assert(wish.mayExpire, `a pin has got an expiry unasked: ${describe(pin)}`)
    }
    if (pin.visibility === 'public' && !this.isPublic(pin.content)) {
      assert(wish.mayPublish, `content has become public unasked: ${describe(pin)}`)
      assert(pin.content !== 'secret' || wish.mayPublishSecrets, `a file .env has become public: ${describe(pin)}`)
    }
  }

  #mayLeave(pin: Pin): boolean {
    if (this.isOnHold) return false
    if (this.hasExpired(pin)) return true
    return this.state.replaced.has(keyOf(pin)) && this.#newerThan(pin).some(isComplete)
  }

  #checkMet(wish: Wish): void {
    if (wish.is === 'optional') return

    const { name, content, keep } = wish
    const versions = this.versions(name)
    const pin = versions.findLast((each) => means(wish, each))
    assert(pin, `an acknowledged pin is missing: ${content} as ${name}`)

    if (wish.is === 'newest' && !isUnnamed(name)) {
      assert(pin === versions.at(-1), `the new version is not the newest: ${describe(pin)}`)
    }
    if (wish.visibility !== undefined && content !== 'absent') {
      assert(pin.visibility === wish.visibility, `a version must be ${wish.visibility}: ${describe(pin)}`)
    }
    if (wish.copies !== undefined) {
      assert(pin.copies === wish.copies, `a version has the wrong number of copies: ${describe(pin)}`)
    }

    const isAlike = (each: Pin): boolean => each.copies === pin.copies && each.expiresMs === pin.expiresMs
    if (keep && !this.isOnHold && versions.every((each) => isComplete(each) && isAlike(each))) {
      assert(versions.length <= keep, `old versions have stayed: ${name} has ${versions.length}, and keeps ${keep}`)
    }
  }

  #noteContent(): void {
    for (const { content, visibility } of this.pins.filter((pin) => pin.content !== 'absent')) {
      for (const part of partsOf(content)) {
        this.stored.set(part, this.nowMs)
        if (visibility === 'public') this.oncePublic.add(part)
      }
    }

    forgetBefore(this.stored, this.nowMs - REMOVED_STAYS_MS)
    forgetBefore(this.state.removed, this.nowMs - REMOVED_STAYS_MS)
  }

  #newerThan(old: Pin): readonly Pin[] {
    return this.versions(old.name).filter((pin) => pin.createdMs > old.createdMs)
  }
}

export function isComplete({ content, isPartial }: Pin): boolean {
  return content !== 'absent' && !isPartial
}

export function keyOf({ name, content, createdMs }: Pin): string {
  return `${name} ${content} ${createdMs}`
}

export function describe({ content, name, visibility, isSharded }: Pin): string {
  return `${content} as ${name} (${visibility}${isSharded ? ', sharded' : ''})`
}

function means({ name, content, createdMs }: Wish, pin: Pin): boolean {
  return name === pin.name && content === pin.content && (createdMs === undefined || createdMs === pin.createdMs)
}

function replacesUnnamed(wish: Wish, pin: Pin): boolean {
  return wish.replacesUnnamed === true && means({ ...wish, name: `${ownerOf(wish.name)}/` }, pin)
}

function forgetBefore<Key>(times: Map<Key, number>, limitMs: number): void {
  for (const [key, timeMs] of times) {
    if (timeMs < limitMs) times.delete(key)
  }
}
