/**
 * The file `_redirects` of a web site. Its rules apply to paths that do not exist. A rule never makes the gateway fetch
 * from another server.
 *
 * @see https://specs.ipfs.tech/http-gateways/web-redirects-file/
 */
import { type GetBlock } from '@pinset/dag'
import { InvalidRequestError } from '@pinset/interface'
import { attempt } from '@pinset/model'
import { pause } from '@pinset/resources'
import { readFile, readNode, walkPath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import { buffer } from 'node:stream/consumers'

import { namesFrom } from './content-path.ts'

const MAX_FILE_BYTES = 65_536
const MAX_INSERTED_CHARACTERS = 8192
const REDIRECT_STATUSES = [301, 302, 303, 307, 308]
const PAGE_STATUSES = [200, 404, 410, 451]

/** What the first matching rule says. */
export type Outcome =
  | { readonly kind: 'redirect'; readonly status: number; readonly location: string }
  /** Send another file of the same website. */
  | { readonly kind: 'page'; readonly status: number; readonly names: readonly string[] }
  | { readonly kind: 'invalid'; readonly reason: string }

interface Rule {
  /** Each name is a text, a `:placeholder`, or `*` at the end. */
  readonly from: readonly string[]
  readonly to: string
  readonly status: number
}

/**
 * Applies the `_redirects` in the directory `root` to a request. Undefined: there is no such file, or no rule matches.
 */
export async function applyRedirects(
  getBlock: GetBlock,
  root: CID,
  request: { readonly names: readonly string[]; readonly search: string },
): Promise<Outcome | undefined> {
  const { kind, cid } = await walkPath(getBlock, root, ['_redirects'])
  if (kind !== 'block') return undefined

  const file = await readNode(getBlock, cid)
  if (file.kind !== 'file') return { kind: 'invalid', reason: 'it is not a file' }
  const tooLarge = `the redirects file size cannot exceed ${MAX_FILE_BYTES} bytes; remove some rules`
  if (file.bytes > MAX_FILE_BYTES) return { kind: 'invalid', reason: tooLarge }

  const text = String(await buffer(readFile(getBlock, file)))
  await pause()
  const rules = parseRules(text)
  if (typeof rules === 'string') return { kind: 'invalid', reason: rules }

  for (const { from, to, status } of rules) {
    const values = match(from, request.names)
    if (values === undefined) continue

    const address = expand(to, values)
    return PAGE_STATUSES.includes(status)
      ? { kind: 'page', status, names: namesFrom(address.replace(/[#?].*/u, '').split('/')) }
      : { kind: 'redirect', status, location: withQuery(address, request.search) }
  }
  return undefined
}

/** Returns the rules, or what is wrong with the first malformed line. */
function parseRules(text: string): readonly Rule[] | string {
  const rules: Rule[] = []
  for (const [at, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/u.test(line)) continue

    const rule = parseRule(line)
    if (typeof rule === 'string') return `line ${at + 1}: ${rule}`
    rules.push(rule)
  }
  return rules
}

/** Returns the rule, or what is wrong with it. */
function parseRule(line: string): Rule | string {
  const [from = '', to = '', code = '301', ...rest] = line.trim().split(/\s+/u)
  const status = Number(code)
  const statuses = [...REDIRECT_STATUSES, ...PAGE_STATUSES]
  if (to === '' || rest.length > 0) return 'write FROM TO, or FROM TO STATUS'
  if (!statuses.includes(status)) return `the status must be one of ${statuses.join(', ')}, without "!"`

  if (!from.startsWith('/') || from.slice(0, -1).includes('*')) {
    return 'FROM must begin with /, and may have * only at its end'
  }
  if (PAGE_STATUSES.includes(status) && !to.startsWith('/')) {
    return `with the status ${status}, TO must be a path in this site`
  }
  if (!/^(?:\/|(?:https?|ipfs|ipns):\/\/)/u.test(to)) {
    return 'TO must begin with /, http://, https://, ipfs:// or ipns://'
  }

  return attempt(() => ({ from: namesFrom(from.split('/')), to, status })) ?? 'write % as %25'
}

/** Returns the percent-encoded value of each placeholder, or undefined if the path does not match. */
function match(from: readonly string[], names: readonly string[]): Map<string, string> | undefined {
  const hasSplat = from.at(-1) === '*'
  const fixed = hasSplat ? from.slice(0, -1) : from
  if (hasSplat ? names.length < fixed.length : names.length !== fixed.length) return undefined
  if (!fixed.every((pattern, at) => pattern.startsWith(':') || pattern === names[at])) return undefined

  const encoded = names.map((name) => encodeURIComponent(name))
  const values = new Map(fixed.map((pattern, at) => [pattern, encoded[at] ?? '']))
  return hasSplat ? values.set(':splat', encoded.slice(fixed.length).join('/')) : values
}

function expand(to: string, values: ReadonlyMap<string, string>): string {
  let inserted = 0
  const address = to.replaceAll(/:\w+/gu, (placeholder) => {
    const value = values.get(placeholder) ?? placeholder
    inserted += value.length
    if (inserted > MAX_INSERTED_CHARACTERS) throw new InvalidRequestError('this path is too long for its redirect')
    return value
  })

  // A path that begins with two slashes would name another host. Headers take only ASCII.
  return address.replace(/^\/+/u, '/').replaceAll(/[^!-~]|\\/gu, (character) => encodeURIComponent(character))
}

/** Adds the query of the request. Its options replace those of the rule. */
function withQuery(address: string, search: string): string {
  if (search.length <= 1) return address

  const [, path = '', own = '', fragment = ''] = /^([^#?]*)\??([^#]*)(.*)$/u.exec(address) ?? []
  const replaced = new Set(new URLSearchParams(search).keys())
  const kept = new URLSearchParams([...new URLSearchParams(own)].filter(([name]) => !replaced.has(name)))
  return `${path}${search}${kept.size > 0 ? `&${kept.toString()}` : ''}${fragment}`
}
