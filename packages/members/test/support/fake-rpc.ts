/** Members whose answers are functions. Requests and answers are encoded and decoded, like on the network. */
import type { AbortOptions, DagStat, MultiaddrText, PeerId, Rpc, RpcMethod } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { STAT } from '../../src/calls/methods.ts'

export class FakeRpc implements Rpc {
  /** Calls in order: `<peer> <method>`. */
  readonly calls: string[] = []
  readonly requests: unknown[] = []
  readonly #responses = new Map<string, (request: never) => unknown>()

  /** Sets the response of a member. The function may throw or return a promise. */
  respond<Request, Response>(
    peer: PeerId,
    method: RpcMethod<Request, Response>,
    respond: (request: Request) => Response | Promise<Response>,
  ): void {
    this.#responses.set(`${peer} ${method.name}`, respond)
  }

  /** Sets what the IPFS node of a member stores. */
  respondStat(peer: PeerId, stat: (cid: CID) => DagStat): void {
    this.respond(peer, STAT, ({ cids }) => ({ node: { id: 'bob', usedBytes: 0 }, dags: cids.map(stat) }))
  }

  async call<Request, Response>(
    peer: PeerId,
    method: RpcMethod<Request, Response>,
    request: Request,
    options: AbortOptions = {},
  ): Promise<Response> {
    options.signal?.throwIfAborted()
    const key = `${peer} ${method.name}`
    this.calls.push(key)
    const decoded = method.request.decode(method.request.encode(request))
    this.requests.push(decoded)
    const respond = this.#responses.get(key) as ((request: Request) => Response | Promise<Response>) | undefined
    if (respond === undefined) throw new Error(`${peer} cannot be reached`)
    const given = Promise.withResolvers<never>()
    given.promise.catch(() => undefined)
    options.signal?.addEventListener('abort', () => given.reject(options.signal?.reason as Error))
    return method.response.decode(method.response.encode(await Promise.race([respond(decoded), given.promise])))
  }

  async callAddress<Request, Response>(
    address: MultiaddrText,
    method: RpcMethod<Request, Response>,
  ): Promise<Response> {
    throw new Error(`${address} is not asked for ${method.name}`)
  }

  handle(): () => void {
    return () => {}
  }
}
