/** The commands `add`, `block/put`, `dag/put` and `dag/import`. What they add is pinned in the cluster. */
import { carHeader } from '@pinset/dag'
import { unixfsOptionsFromQuery } from '@pinset/endpoints'
import {
  type AddEntry,
  type AddOptions,
  type Cluster,
  IncompleteDagError,
  InvalidRequestError,
  IpfsError,
  type IpfsResponse,
  type IpfsRpc,
} from '@pinset/interface'
import { parseAnyCid } from '@pinset/ipfs-connector'
import { versionsIn } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'

import type { ApiResponse, Call, EndpointContext, Handlers } from '../endpoint.ts'
import { addedFrom } from '../rest/content.ts'
import { checkCanPinFiles } from '../rest/readiness.ts'
import { entriesFromParts } from '../upload/entries.ts'
import { asOneVersion } from '../upload/named-upload.ts'
import { createRootPinner } from '../upload/pin-roots.ts'
import { readAhead } from '../upload/read-ahead.ts'
import type { UPLOAD_COMMANDS } from './commands.ts'
import { API_PATH, cidFormatOf, searchOf } from './options.ts'
import { toResponse, askNode } from './pass-on.ts'
import { withProgress } from './progress.ts'

type AddCall = Call<string, (typeof UPLOAD_COMMANDS)['add']['query']>

/** Files without a name, such as the standard input of `ipfs`, get this path with a number. Their name in the response is their CID. */
const UNNAMED = /^unnamed file \(\d+\)$/u
const FETCH_LINKS_TIME = '10m'
const STREAM = { kind: 'lines', headers: { 'x-chunked-output': '1' }, emptyStatus: 200, heartbeat: true } as const

export function uploadHandlers(ipfs: IpfsRpc): Handlers<typeof UPLOAD_COMMANDS> {
  return {
    add(call, context) {
      if (call.query['pin-name'] !== undefined && (call.query.pin === false || call.query['only-hash'] === true))
        throw new InvalidRequestError('option pin-name needs a pin; leave out pin-name, or pin=false and only-hash')
      if (call.query.pin !== false && call.query['only-hash'] !== true) checkCanPinFiles(context.cluster)
      const add = (onProgress?: AddOptions['onProgress']): AsyncGenerator => added(call, context, onProgress)
      return { ...STREAM, items: call.query.progress === true ? withProgress(add) : add() }
    },

    blockPut: (call, context) => put(ipfs, call, context, 'mhtype'),
    dagPut: (call, context) => put(ipfs, call, context, 'hash'),

    dagImport(call, context) {
      const { 'local-only': isLocal = false, 'pin-roots': isPinned = !isLocal, stats } = call.query
      if (isLocal && isPinned)
        throw new InvalidRequestError('local-only pins nothing; leave out local-only or pin-roots')
      if (!isPinned) return askNode(ipfs, call, context).then(toResponse)
      checkCanPinFiles(context.cluster)
      const roots = async function* (): AsyncGenerator {
        const pinRoot = createRootPinner(context.cluster, call)
        let Stats: unknown
        const onImported: AddOptions['onImported'] = ({ blocks, blockBytes }) =>
          (Stats = { BlockCount: blocks, BlockBytesCount: blockBytes })
        for await (const { cid, droppedBlocks, uncheckedBlocks } of addedFrom(
          call,
          context,
          { format: 'car', onImported, signal: call.signal },
          nameUnnamed,
        )) {
          await pinRoot({ cid, owner: call.owner })
          const Root = { Cid: { '/': cid.toString() }, PinErrorMsg: '' }
          yield { Root, DroppedBlocks: droppedBlocks, UncheckedBlocks: uncheckedBlocks }
        }
        if (stats === true) yield { Stats }
      }
      return { ...STREAM, items: readAhead(roots()) }
    },
  }
}

/** The command of the request with other options. */
function commandWith(call: Pick<Call, 'raw'>, options: Readonly<Record<string, string>>): string {
  const search = searchOf(call)
  for (const [name, value] of Object.entries(options)) search.set(name, value)
  return `${(call.raw.url ?? '').slice(API_PATH.length).split('?')[0]}?${search.toString()}`
}

type Parts = Parameters<typeof entriesFromParts>[0]

const nameUnnamed = (parts: Parts): AsyncIterable<AddEntry> =>
  entriesFromParts(parts, (number) => `unnamed file (${number})`)
/** In a directory, the builder names such a file after its CID. */
const keepUnnamed = (parts: Parts): AsyncIterable<AddEntry> => entriesFromParts(parts, () => '')

async function* added(call: AddCall, context: EndpointContext, onProgress: AddOptions['onProgress']): AsyncGenerator {
  const { query, signal } = call
  const {
    pin = true,
    'pin-name': name,
    'wrap-with-directory': wrapWithDirectory = false,
    'only-hash': onlyHash = false,
  } = query
  const layout = query.trickle === true ? 'trickle' : query.layout
  const options = {
    ...unixfsOptionsFromQuery({ ...query, layout }),
    onlyHash,
    signal,
    ...(onProgress && {
      onProgress: (path: string, bytes: number) => onProgress(UNNAMED.test(path) ? '' : path, bytes),
    }),
  }
  await using pinRoot = createRootPinner(context.cluster, call)
  const entries = addedFrom(
    call,
    context,
    { ...options, onProtected: pinRoot.onProtected },
    wrapWithDirectory ? keepUnnamed : nameUnnamed,
  )
  const format = cidFormatOf(call)
  for await (const { path, cid, dagBytes, isRoot, emptyBytes } of asOneVersion(entries, name)) {
    if (pin && isRoot && !onlyHash)
      await pinRoot(
        { cid, owner: call.owner, name: name ?? (await nameFromPath(context.cluster, path, call)) },
        emptyBytes,
      )
    if (query.silent !== true)
      yield { Name: UNNAMED.test(path) ? cid.toString() : path, Hash: format(cid), Size: String(dagBytes) }
  }
  await pinRoot.finish()
}

/** No name if the name belongs to a known folder, or has retention: this upload may come from another folder. */
async function nameFromPath(cluster: Cluster, path: string, { owner, signal }: AddCall): Promise<string> {
  if (UNNAMED.test(path) || path === '') return ''
  const name = path.toWellFormed()
  await using view = await cluster.state({ consistency: 'linearizable', signal })
  for await (const { request } of versionsIn(view, { owner, name }, { signal }))
    return request.source === '' && request.keep === 0 ? name : ''
  return name
}

/** The node stores the blocks without a pin. Then the cluster pins them. */
async function put(
  ipfs: IpfsRpc,
  call: Call<string, (typeof UPLOAD_COMMANDS)['blockPut']['query']>,
  context: EndpointContext,
  hashOption: 'hash' | 'mhtype',
): Promise<ApiResponse> {
  // Without this option, the setting `Import.HashFunction` of a Kubo would change the CID.
  const hash = searchOf(call).get(hashOption) || 'sha2-256'
  const response = await askNode(ipfs, call, context, commandWith(call, { pin: 'false', [hashOption]: hash }))
  if (call.query.pin !== true || response.status !== 200) return toResponse(response)
  const { signal } = call
  const pinRoot = createRootPinner(context.cluster, call)
  // A CAR file without blocks gives its root a temporary pin.
  const pinStored = async (cid: CID): Promise<void> => {
    const car = [{ path: '', content: carHeader([cid]) }]
    for await (const _ of context.cluster.createImportStream(car, { format: 'car', signal }))
      await pinRoot({ cid, owner: call.owner })
  }
  const stored = async function* (): AsyncGenerator {
    for await (const value of valuesOf(response)) {
      const cid = parseAnyCid(typeof value.Cid === 'object' ? value.Cid['/'] : (value.Key ?? ''))
      await pinStored(cid).catch(async (error: unknown) => {
        if (!(error instanceof IncompleteDagError)) throw error
        const [isStored] = await context.cluster.content.has([cid], { blocks: true, signal })
        if (isStored !== true)
          throw new IpfsError('A garbage collection has deleted the block before it was pinned. Send it again.')
        await fetchDag(ipfs, cid, signal)
        await pinStored(cid)
      })
      yield value
    }
  }
  return { ...STREAM, items: stored() }
}

/** Gets the blocks that a new block links to. */
async function fetchDag(ipfs: IpfsRpc, cid: CID, signal: AbortSignal): Promise<void> {
  const command = `dag/stat?arg=${cid.toString()}&progress=false&timeout=${FETCH_LINKS_TIME}`
  const { bytes } = await ipfs.call({ command, headers: {}, body: Readable.from([]), signal })
  for await (const _ of bytes);
}

interface Stored {
  /** From `block/put`. */
  readonly Key?: string
  /** From `dag/put`. */
  readonly Cid?: { readonly '/': string }
}

async function* valuesOf({ bytes, trailers }: IpfsResponse): AsyncGenerator<Stored> {
  for await (const line of createInterface({ input: Readable.from(bytes, { objectMode: false }) }))
    if (line !== '') yield JSON.parse(line) as Stored
  const error = trailers()['x-stream-error']
  if (error) throw new IpfsError(`The IPFS node says: ${error}`)
}
