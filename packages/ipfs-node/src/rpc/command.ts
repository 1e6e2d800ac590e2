/** The type of a command of the RPC API, and the parser for its options. */
import { parseDuration } from '@pinset/model'
import type { Readable } from 'node:stream'

import { BadCallError } from '../errors.ts'
import type { IpfsNode } from '../node.ts'
import { Reader } from '../unixfs/reader.ts'

export type OptionType = 'bool' | 'int' | 'string'

export interface CommandSpec {
  /** The name of the argument for messages, and the allowed number of arguments. */
  readonly argument?: { readonly name: string; readonly count: 'one' | 'some' | 'any' }
  readonly options?: Readonly<Record<string, OptionType>>
  /** Options of Kubo of which this node supports only one value. */
  readonly fixed?: Readonly<Record<string, string>>
}

/** One value, a large value as pieces of JSON, a stream of values (one per line), or bytes. */
export type RpcResponse =
  | { readonly kind: 'value'; readonly value: unknown }
  | { readonly kind: 'json'; readonly pieces: AsyncIterable<string> }
  | { readonly kind: 'values'; readonly values: AsyncIterable<unknown> }
  | {
      readonly kind: 'bytes'
      readonly type: string
      readonly length?: number
      readonly bytes: AsyncIterable<Uint8Array>
    }

export interface Call {
  readonly args: readonly string[]
  readonly options: Options
  /** The body of the request, for commands that need one. */
  readonly body: Readable
  /** Always aborted at the end of the call. Earlier when the client disconnects, the option `timeout` is over, or the node stops. */
  readonly signal: AbortSignal
}

export interface Command extends CommandSpec {
  readonly run: (call: Call) => Promise<RpcResponse> | RpcResponse
}

/** Options that every command accepts. */
const GLOBAL: Readonly<Record<string, OptionType>> = {
  offline: 'bool',
  timeout: 'string',
}

/** Reads the content for a call. With the option `offline`, it searches for no block. */
export function readerOf(node: IpfsNode, { options, signal }: Call): Reader {
  return new Reader(node, signal, options.bool('offline', false))
}

/** The options of one call. The command declares their types. */
export class Options {
  readonly #values: ReadonlyMap<string, boolean | number | string>

  constructor(values: ReadonlyMap<string, boolean | number | string>) {
    this.#values = values
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  bool(name: string, otherwise: boolean): boolean {
    return (this.#values.get(name) as boolean | undefined) ?? otherwise
  }

  int(name: string, otherwise: number): number {
    return (this.#values.get(name) as number | undefined) ?? otherwise
  }

  string(name: string, otherwise: string): string {
    return (this.#values.get(name) as string | undefined) ?? otherwise
  }

  /** A duration, in milliseconds. Undefined: not given. */
  duration(name: string): number | undefined {
    const text = this.string(name, '')
    return text === '' ? undefined : parseDuration(text)
  }
}

/**
 * @throws {BadCallError} when an argument is missing, or an option is unknown or has a wrong value.
 */
export function parseQuery(spec: CommandSpec, query: URLSearchParams): Pick<Call, 'args' | 'options'> {
  const args = query.getAll('arg')
  const { argument } = spec
  if (argument !== undefined && argument.count !== 'any' && args.length === 0)
    throw new BadCallError(`argument "${argument.name}" is required`)
  const most = argument === undefined ? 0 : argument.count === 'one' ? 1 : Number.POSITIVE_INFINITY
  if (args.length > most) throw new BadCallError(`too many arguments: ${args.length}, at most ${most}`)
  const values = new Map<string, boolean | number | string>()
  for (const [name, text] of query) {
    if (name === 'arg') continue
    const fixed = spec.fixed?.[name]
    if (fixed === text) continue
    if (fixed !== undefined)
      throw new BadCallError(`option ${name} is not supported by the built-in IPFS node, except for ${fixed}`)
    const type = spec.options?.[name] ?? GLOBAL[name]
    if (type === undefined) throw new BadCallError(`unrecognized option "${name}"`)
    values.set(name, parseValue(name, text, type))
  }
  return { args, options: new Options(values) }
}

function parseValue(name: string, text: string, type: OptionType): boolean | number | string {
  if (type === 'string') return text
  if (type === 'bool') {
    if (/^(?:1|t|true|)$/i.test(text)) return true
    if (/^(?:0|f|false)$/i.test(text)) return false
  } else if (/^[+-]?\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)
  throw new BadCallError(`could not convert value "${text}" to type "${type}" (for option "-${name}")`)
}
