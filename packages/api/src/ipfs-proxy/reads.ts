/**
 * Runs the commands that read content. They use checked blocks, so a Kubo with a bad disk cannot send wrong bytes
 * through the proxy.
 */
import { InvalidRequestError, type IpfsRpc, messageOf } from '@pinset/interface'

import type { ApiResponse } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { singleLine } from '../server/send-response.ts'
import { absentPaths } from './absent-commands.ts'
import { READ_COMMANDS } from './commands.ts'
import { type CommandCall, type CommandHandlers, readArguments } from './options.ts'
import { passOnPaths } from './pass-on.ts'
import { PathReader, toAbsolutePath } from './path-reader.ts'

type Name = keyof typeof READ_COMMANDS

/** One call of a command that reads content. */
export interface Read<Command extends Name> extends CommandCall<Command> {
  readonly paths: readonly [string, ...string[]]
  readonly reader: PathReader
}

export type ReadHandlers = { readonly [Each in Name]: (read: Read<Each>) => Promise<ApiResponse> | ApiResponse }

/**
 * Gives each handler its paths and a reader, and closes the reader after the response.
 *
 * @param kubo - gets the calls with a path of IPNS or MFS.
 */
export function createReadHandlers(handlers: ReadHandlers, kubo: IpfsRpc | undefined): CommandHandlers<Name> {
  const run = async (name: Name, call: CommandCall): Promise<ApiResponse> => {
    const paths = await readArguments(call)
    if (paths.length === 0) throw new InvalidRequestError('argument "ipfs-path" is required')
    if (paths.length > 1 && !('takesSeveralPaths' in READ_COMMANDS[name])) {
      throw new InvalidRequestError(`too many arguments: ${paths.length}, at most 1`)
    }

    const foreign = findForeignNamespace(name, paths, call)
    if (foreign !== undefined) {
      if (kubo === undefined) throw absentPaths(foreign)
      return await passOnPaths(kubo, name, paths, call)
    }

    const reader = new PathReader(call.cluster.content, call.signal, call.query.offline)
    try {
      return closeAfter(reader, await handlers[name]({ ...call, paths, reader } as never))
    } catch (error) {
      reader[Symbol.dispose]()
      throw error
    }
  }

  const names = Object.keys(READ_COMMANDS) as Name[]
  return Object.fromEntries(names.map((name) => [name, (call: CommandCall) => run(name, call)])) as never
}

/**
 * Returns a response with bytes, as Kubo sends it.
 *
 * @param length - for the progress bar of the client.
 */
export function bytesResponse(
  type: string,
  content: Uint8Array | AsyncIterable<Uint8Array>,
  length?: number,
): ApiResponse {
  const headers = {
    'content-type': type,
    'x-stream-output': '1',
    ...(length !== undefined && { 'x-content-length': String(length) }),
  }
  return content instanceof Uint8Array
    ? { kind: 'buffer', status: 200, headers, bytes: content }
    : { kind: 'bytes', headers, chunks: content }
}

/**
 * Returns the namespace of a path that only a Kubo can read, or undefined if there is no such path.
 *
 * @throws {ForbiddenError} when a caller without the scope `admin` asks for MFS, which has private files.
 */
function findForeignNamespace(name: Name, paths: readonly string[], call: CommandCall): 'IPNS' | 'MFS' | undefined {
  const { scope, onlyOwner } = call
  if (name === 'files/stat' && !paths.every((path) => path.startsWith('/ipfs/'))) {
    if (scope === 'admin') return 'MFS'
    throw new ForbiddenError('only an administrator may read the files of MFS; give a path such as /ipfs/CID/photos')
  }
  // A name may lead to the pin of another owner. `parsePath` refuses it for these users.
  return onlyOwner === undefined && paths.some((path) => toAbsolutePath(path).startsWith('/ipns/')) ? 'IPNS' : undefined
}

/**
 * Closes the reader at the end of the response. As in Kubo, an error after the first bytes is in the trailer
 * `X-Stream-Error`.
 */
function closeAfter(reader: PathReader, response: ApiResponse): ApiResponse {
  const trailers: Record<string, string> = {}

  async function* lines(items: AsyncIterable<unknown>): AsyncGenerator {
    using _ = reader
    yield* items
  }

  async function* bytes(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    using _ = reader
    let hasBegun = false
    try {
      for await (const chunk of chunks) {
        hasBegun = true
        yield chunk
      }
    } catch (error) {
      if (!hasBegun) throw error
      trailers['X-Stream-Error'] = singleLine(messageOf(error))
    }
  }

  if (response.kind === 'lines') return { ...response, items: lines(response.items) }
  if (response.kind === 'bytes') {
    const headers = { ...response.headers, trailer: 'X-Stream-Error' }
    return { ...response, headers, chunks: bytes(response.chunks), trailers: () => trailers }
  }

  reader[Symbol.dispose]()
  return response
}
