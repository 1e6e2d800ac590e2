/**
 * Matches content against deny rules. A row is one text with a line break before each rule, so half a million rules
 * need no object each.
 */
import { cidText, MAX_ENCODED_BYTES, multihashText, parseCid } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { multihashOf } from '../hashes.ts'
import { parseName, rowKey, splitDenyLine, toSubject } from './rules.ts'

/** A stranger chooses the path, and each folder costs hashes. */
const MAX_FOLDER_DEPTH = 16
const CACHE_LIMITS = { maxEntries: 4096, maxKeyCharacters: 512 }
/** Empty blocks, the empty file and the empty folder are part of much unrelated content, so no rule denies them. */
const EMPTY = new Set(
  [
    'bafkqaaa',
    'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku',
    'QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH',
    'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn',
  ].map((text) => toSubject('ipfs', parseCid(text))),
)

/**
 * Implements `Denylist`. As in Kubo, the last plain rule that matches decides. Double hashes count only if there is
 * none.
 */
export class DenyRows {
  readonly rows: ReadonlyMap<string, string>
  /** Caches `#matches`, because most requests pass the same few blocks. */
  readonly #verdicts = new LRUCache<string, { readonly verdict: boolean | undefined }>({ max: CACHE_LIMITS.maxEntries })
  #hashKinds: readonly string[] | undefined

  constructor(rows: ReadonlyMap<string, string> = new Map()) {
    this.rows = rows
  }

  /** Whether a rule denies this CID, or the path below it that consists of `names`. */
  denies(cid: CID, names: readonly string[] = []): boolean {
    return this.rows.size > 0 && this.#deniesPath('ipfs', cid, names)
  }

  /** Like `denies`, for a name below `/ipns/`. */
  deniesName(name: string, names: readonly string[] = []): boolean {
    return this.rows.size > 0 && this.#deniesPath('ipns', parseName(name), names)
  }

  /** Yields each rule as the user has written it. */
  *rules(): Generator<string> {
    for (const row of this.rows.values()) {
      for (const line of row.split('\n').slice(1)) yield splitDenyLine(line).text
    }
  }

  /** A path without a rule of its own follows the nearest folder above it. */
  #deniesPath(namespace: string, root: CID | string, names: readonly string[]): boolean {
    let verdict = this.#matches(namespace, root, names.join('/'))
    for (let depth = Math.min(names.length - 1, MAX_FOLDER_DEPTH); depth >= 0; depth -= 1) {
      verdict ??= this.#matches(namespace, root, names.slice(0, depth).join('/'))
    }
    return verdict === true
  }

  /** Whether the rules deny exactly this path. Undefined: no rule matches it. */
  #matches(namespace: string, root: CID | string, path: string): boolean | undefined {
    const subject = toSubject(namespace, root)
    if (EMPTY.has(subject)) return false

    const key = `${subject}${typeof root === 'string' ? '' : root.code}/${path}`
    const cached = this.#verdicts.get(key)
    if (cached !== undefined) return cached.verdict

    const encoded = encodeURIComponent(path)
    const fits = (rest: string): boolean => rest === `=${encoded}` || `*${encoded}`.startsWith(rest)
    const verdict = this.#lookUp('plain', subject, fits) ?? this.#matchesHash(root, path)

    if (key.length <= CACHE_LIMITS.maxKeyCharacters) this.#verdicts.set(key, { verdict })
    return verdict
  }

  #matchesHash(root: CID | string, path: string): boolean | undefined {
    this.#hashKinds ??= listHashKinds(this.rows.keys())
    if (this.#hashKinds.length === 0) return undefined
    // No node stores or serves the block of such a link.
    if (typeof root !== 'string' && root.multihash.bytes.length > MAX_ENCODED_BYTES) return undefined

    const legacy = typeof root === 'string' ? root : cidText(root.toV1())
    const modern = typeof root === 'string' ? `/ipns/${root}` : multihashText(root.multihash)
    let verdict: boolean | undefined
    for (const text of [`${legacy}/${path}`, path === '' ? modern : `${modern}/${path}`]) {
      for (const kind of this.#hashKinds) verdict ??= this.#lookUp(kind, `//${hashText(kind, text)}`, (rest) => !rest)
    }
    return verdict
  }

  /**
   * Whether the last rule that fits denies. Undefined: none fits.
   *
   * @param fits - gets the id after the subject.
   */
  #lookUp(kind: string, subject: string, fits: (rest: string) => boolean): boolean | undefined {
    const row = this.rows.get(rowKey(kind, subject)) ?? ''
    if (!row.includes(subject)) return undefined

    const rules = row.split('\n').map(splitDenyLine)
    const rule = rules.findLast(({ id }) => id.startsWith(subject) && fits(id.slice(subject.length)))
    return rule && !rule.isException
  }
}

/** The kinds of double hashes in these rows, in the same order on every peer. */
export function listHashKinds(rowKeys: Iterable<string>): readonly string[] {
  const kinds = new Set(Array.from(rowKeys, (key) => key.slice(0, key.indexOf('/'))))
  return [...kinds].filter((kind) => kind !== 'plain').sort()
}

function hashText(kind: string, text: string): string {
  if (kind === 'hex') return hash('sha256', text)

  const [code = 0, length = 0] = kind.split('-').map(Number)
  const multihash = multihashOf(code, Buffer.from(text), length)
  return multihash === undefined ? '' : multihashText(multihash)
}
