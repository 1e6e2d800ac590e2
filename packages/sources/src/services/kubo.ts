/** Reads what a Kubo keeps: its pins, and its MFS. IPFS Desktop and the Web UI put files into the MFS without a pin. */
import { readAnchor } from '@pinset/dag'
import { type PinMode, SourceError } from '@pinset/interface'
import { attempt, parseCid, readLineBatches } from '@pinset/model'

import { type Server, StatusError } from './server.ts'

/** The IPFS proxy of a peer with the built-in node has no MFS. */
const NOT_IMPLEMENTED = 501
const MFS_NAME = 'mfs'
const MAX_LINE_CHARACTERS = 1 << 20

/**
 * Yields lines as from `ipfs pin ls`. Unless the MFS is empty, its root has a line with the type `mfs`.
 *
 * @throws {SourceError} when the pins break off. After all pins, when the MFS cannot be read.
 */
export async function* listKubo(server: Server, onMfs?: (name: string) => void): AsyncGenerator<Uint8Array> {
  const listPins = (type: string): AsyncIterable<Uint8Array> =>
    server.stream(`POST /api/v0/pin/ls?type=${type}&names=true&stream=true`)

  // A later line gets the visibility of an earlier line with its CID. So a direct pin publishes no file below the root.
  const hasDirectAnchors = yield* resolveAnchors(listPins('recursive'), 'recursive')
  const root = await findMfsRoot(server)
  if (typeof root === 'string') {
    onMfs?.(MFS_NAME)
    yield Buffer.from(`${JSON.stringify({ Cid: root, Name: MFS_NAME, Type: 'mfs' })}\n`)
  }
  yield* listPins('direct')
  if (hasDirectAnchors) yield* resolveAnchors(listPins('recursive'), 'direct')

  if (root instanceof SourceError) throw root
}

/**
 * Replaces the anchors of a cluster with their content, and yields the lines that have this mode then.
 *
 * @returns whether it has left out a line.
 */
async function* resolveAnchors(
  recursivePins: AsyncIterable<Uint8Array>,
  mode: PinMode,
): AsyncGenerator<Uint8Array, boolean> {
  const toError = (problem: string): SourceError => new SourceError(`this is not a list of Kubo's pins: ${problem}`)
  let hasOthers = false

  for await (const lines of readLineBatches(recursivePins, { maxCharacters: MAX_LINE_CHARACTERS, toError })) {
    const selected = lines.map(({ text }) => resolveAnchor(text)).filter((line) => line.mode === mode)
    hasOthers ||= selected.length < lines.length
    yield Buffer.from(selected.map(({ text }) => `${text}\n`).join(''))
  }
  return hasOthers
}

/** Any other line stays as it is, also an invalid line. */
function resolveAnchor(text: string): { readonly text: string; readonly mode: PinMode } {
  const line = attempt(() => JSON.parse(text) as { readonly Cid: string })
  const copy = attempt(() => readAnchor(parseCid(line?.Cid ?? '')))
  if (copy === undefined) return { text, mode: 'recursive' }

  return { text: JSON.stringify({ ...line, Cid: copy.cid.toString(), Type: copy.mode }), mode: copy.mode }
}

/** Returns the CID, or why it is not known. Undefined: there are no files. */
async function findMfsRoot(server: Server): Promise<string | SourceError | undefined> {
  const toError = (reason: string): SourceError =>
    new SourceError(
      `the files in the MFS of ${server.name} are missing, because /api/v0/files/stat ${reason}; allow this path in API.Authorizations or in the proxy, and check that \`ipfs files stat /\` works`,
    )

  try {
    const { Hash: cid, Blocks: links } = await server.json('POST /api/v0/files/stat?arg=/&offline=true')
    if (typeof cid !== 'string') return toError('sends no CID')
    return links === 0 ? undefined : cid
  } catch (error) {
    if (!(error instanceof StatusError)) throw error
    return error.status === NOT_IMPLEMENTED ? undefined : toError(`responds with the status ${error.status}`)
  }
}
