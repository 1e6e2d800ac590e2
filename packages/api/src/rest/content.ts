/** Handlers that add and read files. The response to an upload names a root only after its pin is committed. */
import { type AddedRoot, chosenUnixfsOptions, type CONTENT, type QueryOf } from '@pinset/endpoints'
import {
  type AddedEntry,
  type AddEntry,
  type AddOptions,
  CAR_TYPE,
  DEFAULT_PIN_OPTIONS,
  type ImportOptions,
  type ImportStats,
  InvalidRequestError,
  type UploadSizing,
  type VersionRequest,
} from '@pinset/interface'
import { freeAfterUse } from '@pinset/resources'
import { buildTree, resolveOptions } from '@pinset/unixfs'

import { type Call, type Handlers, lines, slowLine } from '../endpoint.ts'
import { isWebsite, searchOf, websiteAddressOf } from '../gateway/addresses.ts'
import { contentPathFrom } from '../gateway/content-path.ts'
import { entriesAt } from '../gateway/entries.ts'
import { formatOf } from '../gateway/formats.ts'
import { redirect } from '../gateway/responses.ts'
import { serve } from '../gateway/serve.ts'
import { createSignedUrl, serveSignedUrl } from '../gateway/signed-urls.ts'
import { type BodyCall, bodyChunks, bodyParts } from '../upload/body-chunks.ts'
import { entriesFromParts } from '../upload/entries.ts'
import { boundaryOf, type Part } from '../upload/multipart.ts'
import { estimateNewBytes, type Uploaded, type UploadName, withOneRoot } from '../upload/named-upload.ts'
import { createRootPinner } from '../upload/pin-roots.ts'
import { readAhead } from '../upload/read-ahead.ts'
import { checkCanPinFiles } from './readiness.ts'
import { chosenOptions } from './requests.ts'

/** Without a reason, each upload would create an exception with a stack trace. */
const ENDED = new DOMException('the upload has ended', 'AbortError')

export const CONTENT_HANDLERS: Handlers<typeof CONTENT> = {
  add(call) {
    const { cluster, query } = call
    const isCar = isBareCar(call)
    // Refuses another content type before the response begins.
    if (!isCar) boundaryOf(call.headers['content-type'])

    const addOptions = addOptionsFromQuery(isCar ? { ...query, format: 'car' } : query)
    const pinOptions = chosenOptions(call)
    if (pinOptions.mode === 'direct') {
      throw new InvalidRequestError(
        'option mode=direct is not supported here: files are always added with all of their blocks',
      )
    }

    const noPin = query.noPin === true
    // Each part of an upload repeats the options of the pin, although only the last request creates this pin.
    if (noPin && query.uploadId === undefined) refusePinOptions(pinOptions, query.shard === true)
    checkCanPinFiles(cluster)
    if (!noPin) cluster.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, ...pinOptions })

    // An update gets the name of the old pin.
    const isOneVersion = !noPin && Boolean(pinOptions.name || pinOptions.pinUpdate)
    const add = async function* (): AsyncGenerator<AddedRoot> {
      await using pinRoot = createRootPinner(call)
      const options = {
        ...addOptions,
        isOneVersion,
        expectedBytes: query.expectedBytes,
        sizing: toSizing(query.counted),
        uploadId: query.uploadId,
        versionOf: pinOptions,
        pin: noPin && query.uploadId === undefined ? undefined : pinOptions,
        shardBytes: query.shard === true ? query.shardSize || ('auto' as const) : undefined,
        onProtected: pinRoot.onProtected,
        signal: call.signal,
      }

      for await (const { pinBytes, placement, ...entry } of storeUpload(call, options)) {
        const isPinned = !noPin && entry.isRoot
        const root = { ...pinOptions, cid: entry.cid, bytes: pinBytes }
        const pinned = isPinned
          ? await pinRoot(root, { allowEmpty: query.allowEmpty, path: entry.path, placement })
          : undefined
        // For a CAR file, IPFS Cluster has the sum of its blocks in the field `bytes`.
        const contentBytes = addOptions.format === 'car' ? entry.dagBytes : entry.contentBytes
        yield { ...entry, contentBytes, allocations: [], ...pinned }
      }
    }

    const headers = { 'x-chunked-output': '1' }
    const items = addOptions.format === 'car' ? readAhead(add()) : add()
    return query.streamChannels === false
      ? { kind: 'array', headers, items, hasTakenEffect: ({ requestId }) => requestId !== undefined }
      : { kind: 'lines', headers, items, heartbeat: true }
  },

  has: ({ cluster, query, body, signal }) =>
    slowLine(async () => ({ has: await cluster.content.has(body.cids, { ...query, signal }) })),

  /** Pinned web pages never share the origin of the API, and `fetch-metadata.ts` refuses their calls. */
  async file(call) {
    const { cluster, headers, raw } = call
    const path = contentPathFrom(raw.url ?? '')
    const site = websiteAddressOf(headers, path)
    if (site !== undefined && formatOf(new URLSearchParams(searchOf(raw.url)), headers.accept) === undefined) {
      return redirect(301, `${site}${searchOf(raw.url)}`)
    }

    const target = { ...path, origin: isWebsite(headers.host) ? 'subdomain' : 'path' } as const
    return await serve(call, target, cluster.content, { isPublic: false, denylist: () => cluster.denylist() })
  },

  signedFile: (call) => serveSignedUrl(call, call.params.signature, call.cluster),
  link: createSignedUrl,

  list: ({ cluster, raw, signal }) => lines(entriesAt(cluster.content, contentPathFrom(raw.url ?? ''), signal)),

  blocks({ cluster, query: { cids = [], pin, unchecked, waitMs = 10_000 }, signal }) {
    const headers = { 'content-type': 'application/octet-stream' }
    return { kind: 'bytes', headers, chunks: cluster.content.blocks(cids, { pin, unchecked, waitMs, signal }) }
  },

  collectGarbage: ({ cluster, query, signal }) => slowLine(() => cluster.collectGarbage({ ...query, signal })),
  verifyContent: ({ cluster, query, signal }) => slowLine(() => cluster.verifyContent(query.cids ?? [], { signal })),
}

interface UploadOptions extends ImportOptions {
  /** Compute the CIDs, but store nothing. */
  readonly onlyHash?: boolean
  /** The upload must have one root. The roots of CAR files are joined, and several other files are refused. */
  readonly isOneVersion?: boolean
  /** The name that gets the upload. */
  readonly versionOf?: UploadName
}

/**
 * Stores the files of an upload, and yields each file and folder. It pins nothing.
 *
 * @param entriesOf - may give names to parts without a name.
 * @throws {InvalidRequestError} when the upload is malformed or has no file, or one version would get several roots.
 */
export async function* storeUpload(
  call: BodyCall & Pick<Call, 'cluster'>,
  { onlyHash = false, isOneVersion = false, versionOf = {}, ...options }: UploadOptions,
  entriesOf: (parts: AsyncIterable<Part>) => AsyncIterable<AddEntry> = entriesFromParts,
): AsyncGenerator<Uploaded> {
  const expectedBytes = options.expectedBytes ?? (await estimateNewBytes(call, versionOf))
  const reading = new AbortController()
  const body = freeAfterUse(bodyChunks({ ...call, signal: AbortSignal.any([call.signal, reading.signal]) }))

  async function* entries(): AsyncGenerator<AddEntry> {
    if (options.format === 'car' && isBareCar(call)) return yield { path: '', content: body }

    let isEmpty = true
    for await (const entry of entriesOf(bodyParts(call, body))) {
      isEmpty = false
      yield entry
    }
    if (isEmpty) throw new InvalidRequestError('the upload contains no file; send each file as a part with a filename')
  }

  async function* uploaded(): AsyncGenerator<Uploaded> {
    // The only block of a small file is its whole DAG. The only block of a CAR file may link to stored blocks.
    let pinBytes: number | undefined
    const onImported = (stats: ImportStats): void => {
      pinBytes = stats.blocks === 1 && options.format !== 'car' ? stats.blockBytes : undefined
      options.onImported?.(stats)
    }

    const added = onlyHash
      ? buildTree(entries(), options, () => {})
      : call.cluster.createImportStream(entries(), { ...options, expectedBytes, joinsRoots: isOneVersion, onImported })
    for await (const entry of added) yield { ...entry, isRoot: isRoot(entry, options), pinBytes }
  }

  try {
    yield* isOneVersion ? withOneRoot(uploaded()) : uploaded()
  } finally {
    reading.abort(ENDED)
  }
}

/** The body is one CAR file, without multipart around it. */
function isBareCar({ headers }: Pick<Call, 'headers'>): boolean {
  return headers['content-type']?.split(';')[0]?.trim().toLowerCase() === CAR_TYPE
}

function isRoot(entry: AddedEntry, options: AddOptions): boolean {
  return options.wrapWithDirectory === true ? entry.path === '' : !entry.path.includes('/')
}

/** For `no-pin`. Empty values pass, because clients of IPFS Cluster always send most of these options. */
function refusePinOptions(options: Omit<VersionRequest, 'cid'>, isSharded: boolean): void {
  const isGiven = {
    name: options.name,
    'a replication factor': options.replicationFactorMin || options.replicationFactorMax,
    'user-allocations': options.userAllocations?.length,
    shard: isSharded,
    'an expiry': options.expireAtMs,
    metadata: options.metadata,
    origins: options.origins?.length,
    'pin-update': options.pinUpdate,
    keep: options.keep !== undefined,
    'if-newest': options.ifNewest !== undefined,
    'visibility=public': options.visibility === 'public',
  }
  const [option] = Object.entries(isGiven).find(([, value]) => value) ?? []
  if (option !== undefined) throw new InvalidRequestError(`${option} needs a pin; leave it out, or leave out no-pin`)
}

/** Refuses options that exclude each other. */
function addOptionsFromQuery(query: QueryOf<(typeof CONTENT)['add']['query']>): AddOptions {
  const options = { ...chosenUnixfsOptions(query), separateAttributes: true }
  resolveOptions(options)
  if (query.format !== 'car') return options
  if (options.wrapWithDirectory === true) {
    throw new InvalidRequestError('a CAR file cannot be put into a directory; leave out wrap-with-directory')
  }
  return { format: 'car' }
}

function toSizing(counted: boolean | undefined): UploadSizing {
  if (counted === undefined) return 'estimated'
  return counted ? 'counted' : 'deferred'
}
