/** Explains libp2p's errors to people. */
import {
  type Advise,
  type Diagnosis,
  explain,
  InvalidRequestError,
  messageOf,
  type MultiaddrText,
  type PeerId,
  PeerUnreachableError,
} from '@pinset/interface'
import { textToMultiaddr } from '@pinset/libp2p'

import { isLocal } from '../multiaddrs.ts'

/** A program that brings its own node may have an older noise, which says "identity key". */
const OTHER_PEER = /(\S+) does not match expected remote (?:peer id|identity key)/i

/** An address at which the peer was not found. */
export interface FailedAddress {
  readonly address: MultiaddrText
  readonly error: unknown
  /** Whether a TCP connection was made. */
  readonly responded: boolean
}

/** Describes the result for each address. Addresses with the same result are listed together. */
export function dialFailure(
  peerId: PeerId | null,
  failed: readonly FailedAddress[],
  advise: Advise | undefined,
): Error {
  const peer = peerId ?? 'the other peer'
  const others = failed.filter(({ error }) => !isOwnAddress(error))
  if (others.length === 0) {
    const where = failed.map(({ address }) => address).join(', ')
    return new Error(`${where} is an address of this peer itself: let ${peer} listen on one that other machines reach`)
  }

  const results = others.map((each) => ({ ...resultOf(peer, each), address: each.address }))
  const byText = Map.groupBy(results, ({ fact, diagnosis }) => (diagnosis ? explain(fact, diagnosis, advise) : fact))
  const texts = [...byText].map(([text, at]) => text.replace('%', at.map(({ address }) => address).join(', ')))

  const errors = others.map(({ error }) => error)
  return new PeerUnreachableError(texts.join('; '), {
    cause: errors.length === 1 ? errors[0] : new AggregateError(errors),
    diagnosis: results.find(({ diagnosis }) => diagnosis !== undefined)?.diagnosis,
  })
}

/** The peers that a failed dial has found instead of the expected peer. */
export function findOtherPeers(failure: unknown): readonly PeerId[] {
  const texts = failure instanceof Error ? messagesOf(failure.cause) : []
  return texts.flatMap((text) => (OTHER_PEER.exec(text)?.[1] as PeerId | undefined) ?? [])
}

interface DialResult {
  /** The addresses replace the `%`. */
  readonly fact: string
  readonly diagnosis?: Diagnosis
}

/** libp2p gives most causes only in the texts of its errors. */
function resultOf(peer: string, { address, error, responded }: FailedAddress): DialResult {
  const text = messagesOf(error).join('; ')
  const isSilent = /EHOSTUNREACH|ETIMEDOUT|abort|timeout|timed out/i.test(text)

  // Something listens there.
  const [, another] = OTHER_PEER.exec(text) ?? []
  if (another !== undefined) return { fact: `the peer at % is ${another}, not ${peer}: check the address` }
  if (/protocol selection failed/i.test(text)) {
    const fact = 'the peer at % has another secret: it belongs to another cluster, or the secret was replaced'
    return { fact, diagnosis: { code: 'other-secret', address } }
  }
  if (/missing newline|closed while reading [1-9]/i.test(text)) {
    const fact = '% does not respond like a peer: is this the port of an HTTP API, or of another program?'
    return { fact: `${fact} Use the port for peers, which is 9096 by default` }
  }
  if (responded && isSilent) return { fact: '% accepts connections but does not answer: is the peer there too busy?' }
  if (responded) return { fact: '% closed the connection at once: does another program use this port?' }

  // Nothing listens there.
  if (/ECONNREFUSED/.test(text)) return { fact: 'nobody listens at %: is the peer running there?' }
  if (/ENOTFOUND|EAI_AGAIN|ENODATA/.test(text)) return { fact: 'the name in % has no address: check its DNS record' }
  if (!isSilent && !/ENETUNREACH/.test(text)) return { fact: `no connection to %: ${text}` }

  // The packets do not arrive.
  const port = /\/tcp\/(\d+)/.exec(address)?.[1] ?? '9096'
  const fact = isSilent
    ? `no answer from %: is that machine on, and does its firewall let TCP port ${port} through?`
    : 'this machine has no network that leads to %'
  if (!isLocal(textToMultiaddr(address))) return { fact }
  return {
    fact: `${fact}${isSilent ? '' : '.'} This address works only in its own network`,
    diagnosis: { code: 'private-address', address, port },
  }
}

/**
 * The error of a dial to an address of this peer. Many machines have the same addresses in their container networks.
 */
export function ownAddressError(): Error {
  return Object.assign(new Error('this is an address of this peer'), { name: 'DialDeniedError' })
}

function isOwnAddress(error: unknown): boolean {
  return error instanceof Error && error.name === 'DialDeniedError'
}

const LISTEN_FAILURES: Readonly<Record<string, { fact: string; code?: 'port-in-use' | 'port-forbidden' }>> = {
  EADDRINUSE: { fact: 'the port is in use', code: 'port-in-use' },
  EACCES: { fact: 'you have no permission to use this port', code: 'port-forbidden' },
  EADDRNOTAVAIL: { fact: 'this machine does not have this address; use 0.0.0.0 for all its addresses' },
  ENOTFOUND: { fact: 'this name has no address; use 0.0.0.0 for all addresses of this machine' },
}

export function listenFailure(cause: unknown, advise: Advise | undefined): Error {
  const text = messagesOf(cause).join('; ')
  // libp2p lists each address that failed, with its error.
  const [, address = '', errno = ''] = /^\s*(\/\S+): .*?\b(E[A-Z]+)\b/m.exec(text) ?? []
  const known = LISTEN_FAILURES[errno]
  if (known === undefined) {
    return new InvalidRequestError(`cannot listen: ${text.replace(/\s+/g, ' ').trim()}`, { cause })
  }

  const fact = `cannot listen on ${address}: ${known.fact}`
  const diagnosis = known.code && { code: known.code, address }
  return new InvalidRequestError(diagnosis ? explain(fact, diagnosis, advise) : fact, { cause, diagnosis })
}

function messagesOf(err: unknown): readonly string[] {
  if (err instanceof AggregateError && err.errors.length > 0) return [...new Set(err.errors.flatMap(messagesOf))]
  return [messageOf(err)]
}
