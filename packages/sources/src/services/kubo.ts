/** Reads what a Kubo keeps: its pins, and its MFS. IPFS Desktop and the Web UI put files into the MFS without a pin. */
import { readAnchor } from '@pinset/dag'
import { type PinMode, SourceError } from '@pinset/interface'
import { attempt, parseCid, readLineBatches } from '@pinset/model'

import { type Server, StatusError } from './server.ts'

/** The IPFS proxy of a peer with the built-in node has no MFS. */
const NOT_IMPLEMENTED = 501
const MFS_NAME = 'mfs'
const MAX_LINE_CHARACTERS = 1 << 20
/** The memory for the CIDs of updated pins. Further ones keep their two lines. */
const MAX_VERSIONS = 100_000

interface PinLine {
  readonly Cid: string
  readonly Name: string
  readonly Type: PinMode
}

/**
 * Yields lines as from `ipfs pin ls`. Unless the MFS is empty, its root has a line with the type `mfs`.
 *
 * @throws {SourceError} when the pins break off. After all pins, when the MFS cannot be read.
 */
export async function* listKubo(server: Server, onMfs?: (name: string) => void): AsyncGenerator<Uint8Array> {
  const listPins = (type: string): AsyncIterable<Uint8Array> =>
    server.stream(`POST /api/v0/pin/ls?type=${type}&names=true&stream=true`)

  // A later line gets the visibility of an earlier line with its CID. So a direct pin publishes no file below the root.
  const anchors = new Anchors()
  yield* anchors.listRecursive(listPins('recursive'))
  const root = await findMfsRoot(server)
  if (typeof root === 'string') {
    onMfs?.(MFS_NAME)
    yield Buffer.from(`${JSON.stringify({ Cid: root, Name: MFS_NAME, Type: 'mfs' })}\n`)
  }
  if (anchors.hasRest) yield* anchors.listRest(listPins('recursive'))
  yield* listPins('direct')

  if (root instanceof SourceError) throw root
}

/**
 * Replaces the anchors of a cluster with their content, in two passes over the recursive pins. An updated pin has two
 * anchors, and only the direct one has its name. They become one recursive line.
 */
class Anchors {
  /** Whether the first pass has left out a line. */
  hasRest = false
  /** The updated pins that wait for their names, by CID. */
  readonly #versions = new Map<string, PinLine>()

  listRecursive(pins: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
    return mapLines(pins, (text) => {
      const line = resolveAnchor(text)
      if (line === undefined) return text

      if (line.Type === 'recursive') {
        const isVersion = /^pinset-\w{1,64}:version$/u.test(line.Name)
        if (!isVersion || this.#versions.size === MAX_VERSIONS) return JSON.stringify(line)
        this.#versions.set(line.Cid, line)
      }
      this.hasRest = true
      return undefined
    })
  }

  async *listRest(pins: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    yield* mapLines(pins, (text) => {
      const line = resolveAnchor(text)
      if (line?.Type !== 'direct') return undefined

      const isVersion = this.#versions.delete(line.Cid)
      return JSON.stringify({ ...line, Type: isVersion ? 'recursive' : 'direct' })
    })
    for (const line of this.#versions.values()) yield Buffer.from(`${JSON.stringify(line)}\n`)
  }
}

/** @param map - returns undefined to leave out a line. */
async function* mapLines(
  pins: AsyncIterable<Uint8Array>,
  map: (text: string) => string | undefined,
): AsyncGenerator<Uint8Array> {
  const toError = (problem: string): SourceError => new SourceError(`this is not a list of Kubo's pins: ${problem}`)

  for await (const lines of readLineBatches(pins, { maxCharacters: MAX_LINE_CHARACTERS, toError })) {
    const texts = lines.flatMap(({ text }) => map(text) ?? [])
    yield Buffer.from(texts.map((text) => `${text}\n`).join(''))
  }
}

/** The line for the content of an anchor. Undefined for any other line, also an invalid line. */
function resolveAnchor(text: string): PinLine | undefined {
  const line = attempt(() => JSON.parse(text) as PinLine)
  const copy = attempt(() => readAnchor(parseCid(line?.Cid ?? '')))
  return copy && { Cid: copy.cid.toString(), Name: line?.Name ?? '', Type: copy.mode }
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
