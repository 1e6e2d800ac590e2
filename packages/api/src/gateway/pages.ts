/**
 * The web pages that the gateway writes itself. All their links are relative, so they also work in signed URLs and
 * behind a proxy with a sub-path.
 */
import { CODECS, type GetBlock } from '@pinset/dag'
import { DeniedError, type IpfsLink, NotFoundError } from '@pinset/interface'
import { bytesText, countText, numberText } from '@pinset/model'
import { createDescriber, type DirectoryNode, type Link, readEntries } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'
import { STATUS_CODES } from 'node:http'

import type { ResponseHeaders } from '../endpoint.ts'
import { isMutable, type Target } from './addresses.ts'

/** Increase this number when a page changes. Browsers keep pages with the same version. */
export const PAGE_VERSION = 3
export const PAGE_HEADERS = {
  'content-type': 'text/html; charset=utf-8',
  'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'",
}

/** Each row of a listing needs a block. A larger directory has several pages. */
const MAX_ROWS = 1000
const MAX_FIELD_DEPTH = 8
const MAX_FIELD_CHARACTERS = 256
const STYLE = `body{font:1rem/1.5 system-ui,sans-serif;max-width:56rem;margin:2rem auto;padding:0 1rem;overflow-wrap:anywhere}
h1{font-size:1.5rem;margin:0}a{color:light-dark(#0b57d0,#8ab4f8);text-decoration:none}a:hover{text-decoration:underline}
nav,th,td+td{color:light-dark(#555,#aaa)}nav{font-size:.875rem}p a+a{margin-left:1.5rem}
table{width:100%;border-collapse:collapse}th,td{padding:.4rem .5rem;text-align:left;border-bottom:1px solid #8884}tr:hover td{background:#8881}
.files :is(th,td):last-child{text-align:right;white-space:nowrap;font-variant-numeric:tabular-nums}`

/**
 * One page of the entries of a directory.
 *
 * @param query - `page` counts from 1. `filename` names a folder whose path has no name.
 */
export async function* directoryPage(
  getBlock: GetBlock,
  directory: { readonly cid: CID; readonly node: DirectoryNode },
  target: Target,
  query: URLSearchParams,
): AsyncGenerator<Uint8Array> {
  const name = target.names.at(-1) ?? target.title ?? query.get('filename') ?? ''
  const page = Math.max(1, Number.parseInt(query.get('page') ?? '', 10) || 1)
  const first = (page - 1) * MAX_ROWS
  const end = first + MAX_ROWS

  const named = name === '' ? {} : { filename: name }
  const archive = name === '' ? {} : { filename: `${name}.tar` }
  const download = target.origin === 'website' ? '' : queryAnchor('Download everything', { format: 'tar', ...archive })

  // The beginning is sent with the first rows, so that an early error has its status.
  let html =
    `${heading(target.title === undefined ? `Index of ${name || '/'}` : name, target)}<p>${download}</p><table class="files"><tr><th>Name<th>Size\n` +
    (target.names.length > 0 ? '<tr><td><a href="../">../</a><td>\n' : '')

  const describe = createDescriber(getBlock)
  const toRow = async (link: Link): Promise<string> => {
    try {
      return entryRow(link, await describe(link))
    } catch (error) {
      if (error instanceof DeniedError) return ''
      // A peer may have a whole folder listing, but only some of its entries.
      if (!(error instanceof NotFoundError && target.url.startsWith('/ipns/'))) throw error
      return entryRow(link, { name: link.name.toString(), cid: link.cid, kind: 'unknown', contentBytes: 0 })
    }
  }

  let seen = 0
  for await (const links of readEntries(getBlock, directory)) {
    const shown = links.slice(Math.max(0, first - seen), Math.max(0, end - seen))
    seen += links.length
    if (seen > first) {
      const rows = await Promise.all(shown.map(toRow))
      yield Buffer.from(html + rows.join(''))
      html = ''
    }
    if (seen > end) break
  }

  const count = page === 1 && seen <= end ? countText(seen, 'entry', 'entries') : `Page ${numberText(page)}`
  const previous = page > 1 ? queryAnchor('Previous page', { ...named, page: String(page - 1) }) : ''
  const next = seen > end ? queryAnchor('Next page', { ...named, page: String(page + 1) }) : ''
  yield Buffer.from(`${html}</table><p>${count}</p><p>${previous}${next}</p></html>\n`)
}

/** The fields of a DAG-JSON or DAG-CBOR block, with links to other blocks. */
export function blockPage(cid: CID, block: Uint8Array, target: Target): Uint8Array {
  const codec = CODECS.get(cid.code)
  const rows: string[] = []
  try {
    for (const row of fieldRows(codec?.decode(block), [])) {
      rows.push(row)
      if (rows.length > MAX_ROWS) break
    }
  } catch {
    rows.push('<tr><td colspan="2">The block does not match its codec.\n')
  }

  const rest = rows.length > MAX_ROWS ? '<p>Download the block to see its other fields.</p>' : ''
  return Buffer.from(
    heading(`${codec?.name.toUpperCase()} block, ${bytesText(block.length)}`, target) +
      `<p>${queryAnchor('Download this block', { download: 'true' })}${queryAnchor('Download with all linked blocks', { format: 'car' })}</p>` +
      `<table><tr><th>Field<th>Value\n${rows.slice(0, MAX_ROWS).join('')}</table>${rest}</html>\n`,
  )
}

/**
 * An error for a person: a page for a browser, otherwise one line of text. No cache may keep it.
 *
 * @param accept - the header of the request.
 */
export function errorPage(
  status: number,
  message: string,
  accept = '',
): { readonly headers: ResponseHeaders; readonly text: string } {
  const isBrowser = accept.includes('text/html')
  const type = isBrowser ? PAGE_HEADERS : { 'content-type': 'text/plain; charset=utf-8' }
  const sentence = message.charAt(0).toUpperCase() + message.slice(1)
  const text = isBrowser
    ? `${beginning(`${status} ${STATUS_CODES[status] ?? 'Error'}`)}<p>${escapeHtml(sentence)}</p></html>\n`
    : `${status}: ${message}\n`
  return { headers: { ...type, 'cache-control': 'no-store' }, text }
}

function heading(title: string, target: Target): string {
  const { cid, names } = target
  if (title === target.title && names.length === 0) return beginning(title)

  // The root of a website changes, and the ETag of this page does not.
  const steps = [isMutable(target) ? 'Home' : (target.title ?? cid.toString()), ...names].map((name, depth) =>
    depth === names.length || names.length - depth > MAX_FIELD_DEPTH
      ? escapeHtml(name)
      : `<a href="${'../'.repeat(names.length - depth)}">${escapeHtml(name)}</a>`,
  )
  return `${beginning(title)}<nav>${steps.join(' / ')}</nav>`
}

function beginning(title: string): string {
  return (
    `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="color-scheme" content="light dark">` +
    `<meta name="viewport" content="width=device-width"><title>${escapeHtml(title)}</title><style>${STYLE}</style>` +
    `<h1>${escapeHtml(title)}</h1>`
  )
}

function entryRow(link: Link, { name, kind, contentBytes }: IpfsLink): string {
  const slash = kind === 'directory' ? '/' : ''
  const sizes = { file: bytesText(contentBytes), directory: bytesText(link.dagBytes), symlink: 'link', unknown: '' }
  return `<tr><td><a href="./${encodeURIComponent(name)}${slash}">${escapeHtml(name)}${slash}</a><td>${sizes[kind]}\n`
}

function* fieldRows(value: unknown, names: readonly string[]): Generator<string> {
  const row = (html: string): string => `<tr><td>${escapeHtml(names.join('/'))}<td>${html}\n`
  if (value instanceof CID) {
    const path = names.map((name) => `${encodeURIComponent(name.toWellFormed())}/`).join('')
    yield row(`<a href="./${path}">${shorten(value.toString())}</a>`)
  } else if (value instanceof Uint8Array) {
    yield row(bytesText(value.length))
  } else if (typeof value !== 'object' || value === null) {
    yield row(escapeHtml(shorten(String(value))))
  } else if (names.length >= MAX_FIELD_DEPTH) {
    yield row('…')
  } else {
    for (const [name, field] of Object.entries(value)) yield* fieldRows(field, [...names, shorten(name)])
  }
}

function queryAnchor(text: string, options: Readonly<Record<string, string>>): string {
  return `<a href="?${escapeHtml(new URLSearchParams(options).toString())}">${text}</a>`
}

function shorten(text: string): string {
  return text.length > MAX_FIELD_CHARACTERS ? `${text.slice(0, MAX_FIELD_CHARACTERS)}…` : text
}

function escapeHtml(text: string): string {
  return text.replaceAll(/[&<>"']/gu, (character) => `&#${character.charCodeAt(0)};`)
}
