/**
 * Makes and serves signed URLs, for the API and for the public gateway.
 *
 * `serve` gets the shared folder as its root. So no header, page or archive can tell anything about the folders above
 * it.
 */
import { type GetBlock, RAW } from '@pinset/dag'
import { type CONTENT, signedPath } from '@pinset/endpoints'
import {
  type Cluster,
  type IpfsContent,
  NoLeaderError,
  NotFoundError,
  OnHoldError,
  type SignedUrl,
  type User,
} from '@pinset/interface'
import {
  checkNotOnHold,
  cidOfRequestId,
  type FoundRequest,
  ON_HOLD,
  ownedBy,
  requestWithId,
  seesAllOwners,
} from '@pinset/model'
import { readNode, resolvePath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'
import type { IncomingMessage } from 'node:http'

import { type ApiResponse, type Call, type Handlers, json } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { namesFrom } from './content-path.ts'
import { type Rules, withoutDenied } from './denial.ts'
import { noSuchName } from './entries.ts'
import { type Policy, serve } from './serve.ts'

export type SignedUrlCluster = Pick<
  Cluster,
  'catchUp' | 'clusterStatus' | 'content' | 'denylist' | 'find' | 'isOnHold' | 'users'
>

const DEFAULT_LIFETIME_MS = 7 * 24 * 3_600_000
/** A running download checks its signed URL again after this time. */
const RECHECK_MS = 1000
const HEADERS = {
  // A page in a sandbox has the origin `null`, so it needs this for its own modules and fonts.
  'access-control-allow-origin': '*',
  // The address is the secret.
  'referrer-policy': 'no-referrer',
  'x-robots-tag': 'noindex',
}

export const createSignedUrl: Handlers<typeof CONTENT>['link'] = async (call) => {
  const { cluster, params, query, signal } = call
  checkNotOnHold(cluster)

  const { path = '' } = query
  const expireAtMs = query.expireAtMs ?? Date.now() + DEFAULT_LIFETIME_MS
  const found = await findShared(cluster, params.id, undefined, signal)
  if (found === undefined) throw new NotFoundError('a link needs a pin with all its blocks; `pinset ls` lists the pins')

  const { cid: root, name } = found.request
  const names = splitNames(path)
  using reader = await cluster.content.open(root, { signal })
  const { kind } = await readNode(reader.getBlock, await resolvePath(reader.getBlock, root, names, noSuchName))

  const key = call.actor === undefined ? await cluster.users.localSigningKey({ signal }) : call.token
  const signed = signedPath(key, { requestId: params.id, path, expireAtMs }, names.at(-1) ?? name)
  return json({ gateway: call.settings.linkUrl(), path: kind === 'directory' ? `${signed}/` : signed })
}

/** Returns the signature, and removes it from the URL of the request, so that it gets into no log. */
export function takeSignature(raw: IncomingMessage): string {
  const [, signature = '', rest = ''] = /^\/[^/]*\/([^/?]*)(.*)$/u.exec(raw.url ?? '') ?? []
  raw.url = `/signed${rest}`
  return signature
}

/**
 * Returns what a signature allows, and its signer. Does not check that the pin exists. Call `takeSignature` first.
 *
 * @throws {ForbiddenError} when the signature is wrong or has expired, its user may not share, or this peer was
 *   removed.
 */
export function checkSignature(
  { users }: SignedUrlCluster,
  signature: string,
  raw: IncomingMessage,
): SignedUrl & { readonly signer: User } {
  if (users.isLocalOnly) {
    throw new ForbiddenError('this peer was removed from its cluster; ask for a link to another peer')
  }

  const signedUrl = users.openSignedUrl(Buffer.from(signature, 'base64url'), readAddress(raw).title)
  if (signedUrl === null || signedUrl.signer.scope === 'add') {
    throw ended('is not complete, or its user may not share it any more')
  }
  if (signedUrl.expireAtMs <= Date.now()) throw ended(`was valid until ${new Date(signedUrl.expireAtMs).toUTCString()}`)
  return signedUrl
}

/**
 * Like `serve`, always in a sandbox. Call `takeSignature` first.
 *
 * @throws {ForbiddenError} when the signed URL is wrong or has ended.
 * @throws {OnHoldError} when the cluster is on hold, and the signed URL was not made during this hold.
 */
export async function serveSignedUrl(
  { raw, signal }: Pick<Call, 'raw' | 'signal'>,
  signature: string,
  cluster: SignedUrlCluster,
  { maxHeapBytes }: Pick<Policy, 'maxHeapBytes'> = {},
): Promise<ApiResponse<never>> {
  const check = async (): Promise<{ root: CID; above: string[] }> => {
    const { requestId, path, signer, epoch } = checkSignature(cluster, signature, raw)
    // An older signed URL may have been revoked by a change that the restore has lost.
    if (cluster.isOnHold() && epoch !== cluster.clusterStatus().epoch) throw new OnHoldError(ON_HOLD)

    const found = await findShared(cluster, requestId, seesAllOwners(signer.scope) ? undefined : signer.owner, signal)
    if (found === undefined) throw ended('has ended, because its content was removed')
    return { root: found.request.cid, above: splitNames(path) }
  }

  const { root, above } = await check()
  const open: IpfsContent['open'] = async (_shared, options) => {
    const reader = await cluster.content.open(root, { ...options, isOneBlock: false, onlyMembers: true })
    return { getBlock: withRecheck(reader.getBlock, check), [Symbol.dispose]: () => reader[Symbol.dispose]() }
  }

  using reader = await open(root, { signal })
  const getBlock = withoutDenied(reader.getBlock, () => cluster.denylist())
  const cid = await resolvePath(getBlock, root, above, () => ended('leads to no file or folder'))

  // A rule may name a file by its path from the root of the pin.
  const rules: Rules = {
    deniesName: () => false,
    denies: (asked, names = []) =>
      cluster.denylist().denies(asked, names) ||
      (asked.equals(cid) && cluster.denylist().denies(root, [...above, ...names])),
  }

  const target = { ...readAddress(raw), cid, origin: 'signed' } as const
  const policy = { isPublic: false, maxHeapBytes, denylist: () => rules }
  const response = await serve({ raw, signal }, target, { open }, policy)
  return { ...response, headers: { ...response.headers, ...HEADERS } }
}

/**
 * Finds the pin request that a signed URL opens. Undefined: there is no such request, or its pin has only the first
 * block.
 */
async function findShared(
  cluster: SignedUrlCluster,
  requestId: string,
  onlyOwner: string | undefined,
  signal: AbortSignal,
): Promise<FoundRequest | undefined> {
  const cid = cidOfRequestId(requestId)
  if (cid === null) return undefined

  const find = async (): Promise<FoundRequest | undefined> => {
    const [record] = (await cluster.find([cid], { signal })).records
    const visible = onlyOwner === undefined ? record : ownedBy(record, onlyOwner)
    return visible?.pin.mode === 'recursive' || cid.code === RAW ? requestWithId(visible, requestId) : undefined
  }

  const found = await find()
  if (found !== undefined) return found
  if (!(await cluster.catchUp({ signal }))) throw new NoLeaderError('this peer is not up to date; use another peer')
  return await find()
}

function withRecheck(getBlock: GetBlock, check: () => Promise<unknown>): GetBlock {
  let last = { atMs: performance.now(), result: Promise.resolve<unknown>(null) }
  return async (cid) => {
    if (performance.now() - last.atMs > RECHECK_MS) last = { atMs: performance.now(), result: check() }
    await last.result
    return await getBlock(cid)
  }
}

/** Reads `/signed/TITLE/path`. */
function readAddress(raw: IncomingMessage): { url: string; title: string; names: string[] } {
  const [url = ''] = (raw.url ?? '').split('?', 1)
  const [, title = '', ...names] = namesFrom(url.split('/'))
  return { url, title, names }
}

function splitNames(path: string): string[] {
  return path.split('/').filter((name) => name !== '')
}

function ended(reason: string): ForbiddenError {
  return new ForbiddenError(`this link ${reason}; ask for a new link`)
}
