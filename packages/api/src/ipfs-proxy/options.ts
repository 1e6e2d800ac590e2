/** Reads the options and arguments of Kubo's commands. */
import { listProperties, type Options } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'

import type { ApiResponse, Call, Endpoint } from '../endpoint.ts'
import { searchOf } from '../gateway/addresses.ts'
import { parseQuery } from '../server/query.ts'
import { type BodyCall, bodyChunks, readWhole } from '../upload/body-chunks.ts'
import { boundaryOf, multipartParts } from '../upload/multipart.ts'
import { createCidFormat, type FormatCid } from './cid-base.ts'
import { CLUSTER_OPTIONS, type Command, COMMANDS, GLOBAL, toRoute } from './commands.ts'

export type CommandName = keyof typeof COMMANDS

type OwnOptions<Name extends CommandName> = (typeof COMMANDS)[Name] extends { query: infer Own extends Options }
  ? Own
  : {}

/** One call of a command. Without a name, the call has only the options that all commands share. */
export interface CommandCall<Name extends CommandName = 'version'> extends Call<
  string,
  typeof GLOBAL.query & OwnOptions<Name>
> {
  /** Writes a CID as the option `cid-base` says. */
  readonly formatCid: FormatCid
}

export type CommandHandlers<Name extends CommandName> = {
  readonly [Each in Name]: (call: CommandCall<Each>) => Promise<ApiResponse> | ApiResponse
}

const MAX_TIMER_MS = 2 ** 31 - 1
/** About 16,000 CIDs. */
const MAX_ARGUMENT_BYTES = 1024 * 1024

/** Gives the handler of a command its options as Kubo reads them, and a signal that ends at the option `timeout`. */
export function withKuboOptions(name: CommandName, handlers: CommandHandlers<CommandName>): Endpoint {
  const command: Command = COMMANDS[name]
  const route = toRoute(name, command)
  const options = { ...GLOBAL.query, ...command.query }
  const withOptions = { ...route, query: options, properties: listProperties(options) }

  return {
    route,
    handle(call) {
      const search = effectiveOptions(command, options, readSearch(call))
      const query: CommandCall['query'] = parseQuery(search.toString(), withOptions, false)
      const formatCid = createCidFormat(query.cidBase, query.upgradeCidv0InOutput)

      const { timeout } = query
      const limit = timeout === undefined ? [] : [AbortSignal.timeout(Math.min(Math.max(timeout, 0), MAX_TIMER_MS))]
      return handlers[name]({ ...call, query, formatCid, signal: AbortSignal.any([call.signal, ...limit]) })
    },
  }
}

/**
 * The options of a call that its command has to implement, by their long names.
 *
 * @throws {InvalidRequestError} when Pinset does not support an option. The message has the reason.
 */
function effectiveOptions(command: Command, options: Options, query: URLSearchParams): URLSearchParams {
  const effective = new URLSearchParams()
  for (const [given, value] of query) {
    const name = findOwn(command.aliases ?? {}, given) ?? findOwn(GLOBAL.aliases, given) ?? given
    const reason = findRefusal(command, name, value)
    if (reason !== undefined) throw new InvalidRequestError(`option ${name.slice(0, 80)} is not supported: ${reason}`)

    const option = findOwn(options, name)
    if (option === undefined) continue

    // In Kubo, a flag without a value is on. Flags and the hash function of `add` may have capital letters.
    const isFlag = option.schema.safeParse('true').data === true
    if (isFlag) effective.append(name, value.toLowerCase() || 'true')
    else effective.append(name, name === 'hash' ? value.toLowerCase() : value)
  }
  return effective
}

/** Returns the reason to refuse an option that Pinset lacks, if ignoring it would give a wrong result. */
function findRefusal(command: Command, name: string, value: string): string | undefined {
  if (name === 'encoding') return value === 'json' || command.sendsBytes ? undefined : 'the only encoding is json'
  if (Object.hasOwn(command.query ?? {}, name)) return undefined

  const reason = findOwn(command.refused ?? {}, name)
  if (reason !== undefined) return /^(?:0|f|false)$/iu.test(value) ? undefined : reason

  const changesPins = command.scope === 'add' || command.scope === 'pin'
  const isForCluster = CLUSTER_OPTIONS.has(name) || name.startsWith('meta-')
  return changesPins && isForCluster ? 'Kubo has no such option; use `pinset` or the REST API' : undefined
}

function findOwn<Value>(record: Readonly<Record<string, Value>>, name: string): Value | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined
}

export function readSearch({ raw }: Pick<Call, 'raw'>): URLSearchParams {
  return new URLSearchParams(searchOf(raw.url))
}

/**
 * The arguments in the URL, and then those that `ipfs` has read from its standard input. It sends them as lines in a
 * multipart body.
 *
 * @throws {InvalidRequestError} when the body is malformed, or larger than 1 MiB.
 */
export async function readArguments(call: BodyCall): Promise<readonly string[]> {
  const { 'content-type': type = '' } = call.headers
  const inUrl = readSearch(call).getAll('arg')
  if (!type.startsWith('multipart/')) return inUrl

  let text = ''
  for await (const { body } of multipartParts(bodyChunks(call), boundaryOf(type), { maxParts: 1 })) {
    text = String(await readWhole(body, MAX_ARGUMENT_BYTES, 'the arguments have more than 1 MiB; use several commands'))
  }

  const lines = text.split('\n').map((line) => line.trim())
  return [...inUrl, ...lines.filter((line) => line !== '')]
}

/**
 * A response with one line for each value, as Kubo sends it.
 *
 * @param heartbeat - for a command that may be silent for a long time.
 */
export function valuesResponse(items: AsyncIterable<unknown>, { heartbeat = false } = {}): ApiResponse {
  return { kind: 'lines', headers: { 'x-chunked-output': '1' }, emptyStatus: 200, heartbeat, items }
}
