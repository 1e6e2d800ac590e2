import {
  type AbortOptions,
  type Member,
  messageOf,
  NO_ERROR,
  type PeerId,
  type Rpc,
  type RpcMethod,
} from '@pinset/interface'
import { nameOf } from '@pinset/model'

export interface MemberResponse<Reply> {
  readonly peerId: PeerId
  readonly peerName: string
  /** Null if the member has not answered within the time limit of the method, or has failed. */
  readonly response: Reply | null
  /** Why there is no response. */
  readonly error: string
}

/**
 * Asks these members the same request in parallel. Returns one response for each member, in the same order. Throws only
 * when the signal is aborted.
 */
export async function askMembers<Request, Reply>(
  rpc: Pick<Rpc, 'call'>,
  members: readonly Pick<Member, 'peerId' | 'name'>[],
  method: RpcMethod<Request, Reply>,
  request: Request,
  options?: AbortOptions,
): Promise<readonly MemberResponse<Reply>[]> {
  return await Promise.all(members.map((member) => askMember(rpc, member, method, request, options)))
}

/** Returns the response of one member, or why there is none. Throws only when the signal is aborted. */
export async function askMember<Request, Reply>(
  rpc: Pick<Rpc, 'call'>,
  member: Pick<Member, 'peerId' | 'name'>,
  method: RpcMethod<Request, Reply>,
  request: Request,
  { signal }: AbortOptions = {},
): Promise<MemberResponse<Reply>> {
  const { peerId, name: peerName } = member
  try {
    return { peerId, peerName, response: await rpc.call(peerId, method, request, { signal }), error: NO_ERROR }
  } catch (error) {
    signal?.throwIfAborted()
    return { peerId, peerName, response: null, error: failureText(error, member) }
  }
}

/** Why a call has failed. People know the peer by its name, but the error has its id. The id stays in addresses. */
export function failureText(error: unknown, member: Pick<Member, 'peerId' | 'name'>): string {
  return messageOf(error).replaceAll(new RegExp(`(?<!/)${member.peerId}`, 'gu'), () => nameOf(member))
}
