/**
 * The time limits of calls are made for an election timeout of up to a second. A longer timeout means that the network
 * or the disks are slower, so the limits grow with it.
 */
import type { Rpc, RpcMethod } from '@pinset/interface'

import { DEFAULT_LIMITS, type ReplicaInit, type ReplicaLimits, timingOf } from '../settings.ts'

/** Adds the defaults to the limits of `init`. */
export function resolveLimits(init: ReplicaInit): ReplicaLimits {
  return {
    ...DEFAULT_LIMITS,
    leaderWaitMs: scale(DEFAULT_LIMITS.leaderWaitMs, init),
    revisionWaitMs: scale(DEFAULT_LIMITS.revisionWaitMs, init),
    ...init.limits,
  }
}

/** The same calls between peers, with time limits for the election timeout of `init`. */
export function scaleCallLimits(rpc: Rpc, init: ReplicaInit): Rpc {
  const extend = <Request, Response>(method: RpcMethod<Request, Response>): RpcMethod<Request, Response> => ({
    ...method,
    timeoutMs: scale(method.timeoutMs, init),
  })

  return {
    call: (peer, method, ...rest) => rpc.call(peer, extend(method), ...rest),
    callAddress: (address, method, ...rest) => rpc.callAddress(address, extend(method), ...rest),
    handle: (method, handler) => rpc.handle(method, handler),
  }
}

function scale(limitMs: number, init: ReplicaInit): number {
  return Math.ceil(limitMs * Math.max(1, timingOf(init).electionTimeoutMs / 1000))
}
