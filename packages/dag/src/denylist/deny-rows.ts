/** Matches content against deny rules. A row is one text with a line break before each rule, so half a million rules need no object each. */
import { base32 } from 'multiformats/bases/base32'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { multihashOf } from '../hashes.ts'
import { parseName, rowKey, splitDenyLine, toSubject } from './rules.ts'

/** Empty blocks, the empty file and the empty folder are part of much unrelated content, so no rule denies them. */
const EMPTY = [
  'bafkqaaa',
  'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku',
  'QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH',
  'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn',
].map((text) => toSubject('ipfs', CID.parse(text)))

/** Implements `Denylist`. As in Kubo, the last plain rule that matches decides. Double hashes count only if there is none. */
export class DenyRows {
  readonly rows: ReadonlyMap<string, string>
  #hashKinds: readonly string[] | undefined

  constructor(rows: ReadonlyMap<string, string> = new Map()) {
    this.rows = rows
  }

  denies(cid: CID, names: readonly string[] = []): boolean {
    return this.rows.size > 0 && this.#matches('ipfs', cid, names.join('/'))
  }

  deniesName(name: string, names: readonly string[] = []): boolean {
    if (this.rows.size === 0) return false
    const root = parseName(name)
    return this.#matches('ipns', root, '') || this.#matches('ipns', root, names.join('/'))
  }

  *rules(): Generator<string> {
    for (const row of this.rows.values()) for (const line of row.split('\n').slice(1)) yield splitDenyLine(line).text
  }

  #matches(namespace: string, root: CID | string, path: string): boolean {
    const subject = toSubject(namespace, root)
    if (EMPTY.includes(subject)) return false
    const encoded = encodeURIComponent(path)
    const fits = (rest: string): boolean => rest === `=${encoded}` || `*${encoded}`.startsWith(rest)
    return this.#lookUp('plain', subject, fits) ?? this.#matchesHash(root, path)
  }

  #matchesHash(root: CID | string, path: string): boolean {
    this.#hashKinds ??= listHashKinds(this.rows.keys())
    if (this.#hashKinds.length === 0) return false
    const legacy = typeof root === 'string' ? root : base32.encode(root.toV1().bytes)
    const modern = typeof root === 'string' ? `/ipns/${root}` : base58btc.baseEncode(root.multihash.bytes)
    let verdict: boolean | undefined
    for (const text of [`${legacy}/${path}`, path === '' ? modern : `${modern}/${path}`])
      for (const kind of this.#hashKinds) verdict ??= this.#lookUp(kind, `//${hashText(kind, text)}`, (rest) => !rest)
    return verdict === true
  }

  /** Whether the last rule that fits denies. Undefined: none fits. @param fits - gets the id after the subject. */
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
  return base58btc.baseEncode(multihashOf(code, Buffer.from(text), length)?.bytes ?? new Uint8Array())
}
