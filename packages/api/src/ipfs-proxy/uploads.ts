/** The commands `add` and `dag/import`. What they add is pinned in the cluster. */
import { carHeader, splitCar } from '@pinset/dag'
import { chosenUnixfsOptions } from '@pinset/endpoints'
import { type AddEntry, type AddOptions, InvalidRequestError, UNNAMED } from '@pinset/interface'

import { storeUpload } from '../rest/content.ts'
import { checkCanPinFiles } from '../rest/readiness.ts'
import { entriesFromParts } from '../upload/entries.ts'
import { createRootPinner } from '../upload/pin-roots.ts'
import { readAhead } from '../upload/read-ahead.ts'
import { type CommandCall, type CommandHandlers, valuesResponse } from './options.ts'
import { withProgress } from './progress.ts'

/**
 * Files without a name, such as the standard input of `ipfs`, get this path with a number. Their name in the response
 * is their CID.
 */
const UNNAMED_FILE = /^unnamed file \(\d+\)$/u
/** The Go client sends each folder without its name. The names in the response are relative to this folder. */
const UNNAMED_FOLDER = /^unnamed folder \(\d+\)(?:\/|$)/u

export const UPLOAD_HANDLERS: CommandHandlers<'add' | 'dag/import'> = {
  add(call) {
    if (call.query.pinName !== undefined && (call.query.pin === false || call.query.onlyHash === true)) {
      throw new InvalidRequestError('option pin-name needs a pin; leave out pin-name, or pin=false and only-hash')
    }
    if (call.query.onlyHash !== true) checkCanPinFiles(call.cluster)

    const add = (onProgress?: AddOptions['onProgress']): AsyncGenerator => addFiles(call, onProgress)
    return valuesResponse(call.query.progress === true ? withProgress(add) : add(), { heartbeat: true })
  },

  'dag/import'(call) {
    const { localOnly: isLocal = false, pinRoots: isPinned = !isLocal, stats } = call.query
    if (isLocal && isPinned) throw new InvalidRequestError('local-only pins nothing; leave out local-only or pin-roots')
    checkCanPinFiles(call.cluster)

    const roots = async function* (): AsyncGenerator {
      const pinRoot = createRootPinner(call)
      let Stats: unknown
      const onImported: AddOptions['onImported'] = ({ blocks, blockBytes }) => {
        Stats = { BlockCount: blocks, BlockBytesCount: blockBytes }
      }

      const pin = isPinned ? { owner: call.owner } : undefined
      const options = { format: 'car', pin, onImported, signal: call.signal } as const
      const imported = storeUpload(call, options, isPinned ? nameUnnamed : withoutRoots)
      for await (const { cid, droppedBlocks, uncheckedBlocks, placement } of imported) {
        if (!isPinned) continue
        await pinRoot({ cid, owner: call.owner }, { placement })
        const Root = { Cid: { '/': cid.toString() }, PinErrorMsg: '' }
        yield { Root, DroppedBlocks: droppedBlocks, UncheckedBlocks: uncheckedBlocks }
      }

      if (stats === true) yield { Stats }
    }

    return valuesResponse(readAhead(roots()), { heartbeat: true })
  },
}

type Parts = Parameters<typeof entriesFromParts>[0]

const nameUnnamed = (parts: Parts): AsyncIterable<AddEntry> =>
  entriesFromParts(parts, (number, isDirectory) => `unnamed ${isDirectory ? 'folder' : 'file'} (${number})`)
/** In a directory, the builder names such a file after its CID. */
const keepUnnamed = (parts: Parts): AsyncIterable<AddEntry> => entriesFromParts(parts, () => '')

/** A CAR file without roots only stores its blocks, so its DAG may be incomplete. */
async function* withoutRoots(parts: Parts): AsyncGenerator<AddEntry> {
  async function* car(): AsyncGenerator<Uint8Array> {
    yield carHeader([])
    const toError = (problem: string): Error => new InvalidRequestError(`the upload ${problem}`)
    for await (const { body } of parts) yield* (await splitCar(body, toError)).sections
  }
  yield { path: '', content: car() }
}

async function* addFiles(call: CommandCall<'add'>, onProgress: AddOptions['onProgress']): AsyncGenerator {
  const { query, signal } = call
  const { pin = true, pinName: name, wrapWithDirectory = false, onlyHash = false } = query
  const layout = query.trickle === true ? 'trickle' : query.layout
  const cidVersion = query.cidVersion === 0 || query.cidVersion === 1 ? query.cidVersion : undefined
  const options = {
    ...chosenUnixfsOptions({ ...query, layout, cidVersion }),
    onlyHash,
    isOneVersion: Boolean(name),
    versionOf: { owner: call.owner, name },
    pin: pin ? { owner: call.owner, name: name ?? UNNAMED } : undefined,
    signal,
    ...(onProgress && {
      onProgress: (path: string, bytes: number) => onProgress(sentPath(path), bytes),
    }),
  }

  await using pinRoot = createRootPinner(call)
  const toEntries = wrapWithDirectory ? keepUnnamed : nameUnnamed
  const entries = storeUpload(call, { ...options, onProtected: pinRoot.onProtected }, toEntries)

  for await (const { path, cid, contentBytes, dagBytes, isRoot, pinBytes, placement } of entries) {
    if (pin && isRoot && !onlyHash) {
      const root = { cid, bytes: pinBytes, owner: call.owner, name: name ?? (await nameFromPath(path, call)) }
      await pinRoot(root, { path, placement })
    }

    // Kubo is silent only about files. The Go client needs the line of the root folder.
    if (query.silent === true && contentBytes > 0) continue
    const Name = UNNAMED_FILE.test(path) ? cid.toString() : sentPath(path)
    yield { Name, Hash: call.formatCid(cid), Size: String(dagBytes) }
  }
}

/** The path that the client has sent for this entry. */
function sentPath(path: string): string {
  return UNNAMED_FILE.test(path) ? '' : path.replace(UNNAMED_FOLDER, '')
}

/** Returns the path as the name of the pin, unless this name has settings: it may belong to another folder. */
async function nameFromPath(path: string, { cluster, owner, signal }: CommandCall<'add'>): Promise<string> {
  if (sentPath(path) === '') return ''

  const name = path.toWellFormed()
  await using view = await cluster.state({ consistency: 'linearizable', signal })
  const [settings] = await view.settings([{ owner, name }])
  return settings === undefined ? name : UNNAMED
}
