/** Explains libp2p's errors to people. */
import { InvalidRequestError, messageOf, type MultiaddrText, type PeerId } from '@pinset/interface'
import { textToMultiaddr } from '@pinset/libp2p'

import { isLocal } from '../multiaddrs.ts'

/** An address at which the peer was not found. */
export interface FailedAddress {
  readonly address: MultiaddrText
  readonly error: unknown
  /** Whether a TCP connection was made. */
  readonly responded: boolean
}

/** Describes the result for each address. Addresses with the same result are listed together. */
export function dialFailure(peerId: PeerId | null, failed: readonly FailedAddress[]): Error {
  const peer = peerId ?? 'the other peer'
  const others = failed.filter(({ error }) => !isOwnAddress(error))
  if (others.length === 0) {
    const where = failed.map(({ address }) => address).join(', ')
    return new Error(`${where} is an address of this peer itself: let ${peer} listen on one that other machines reach`)
  }
  const found = Map.groupBy(others, (each) => resultOf(peer, each))
  const results = [...found].map(([result, at]) => result.replace('%', at.map(({ address }) => address).join(', ')))
  const errors = others.map(({ error }) => error)
  return new Error(results.join('; '), { cause: errors.length === 1 ? errors[0] : new AggregateError(errors) })
}

/** The message for people. The caller replaces `%` with the addresses. */
function resultOf(peer: string, { address, error, responded }: FailedAddress): string {
  const text = messagesOf(error).join('; ')
  const [, another] = /(\S+) does not match expected remote identity key/i.exec(text) ?? []
  if (another !== undefined) return `the peer at % is ${another}, not ${peer}: check the address`
  const isSilent = /EHOSTUNREACH|ETIMEDOUT|abort|timeout|timed out/i.test(text)
  if (/protocol selection failed/i.test(text)) {
    return 'the peer at % has another secret: it belongs to another cluster, or the secret was replaced and you need a new invitation. With --peers, give all machines the same secret'
  }
  if (responded && isSilent) return '% accepts connections but does not answer: is the peer there too busy?'
  if (responded) return '% closed the connection at once: does another program use this port?'
  if (/ECONNREFUSED/.test(text)) return 'nobody listens at %: is Pinset running there?'
  if (/ENOTFOUND|EAI_AGAIN|ENODATA/.test(text)) return 'the name in % has no address: check its DNS record'
  const port = `TCP port ${/\/tcp\/(\d+)/.exec(address)?.[1] ?? 9096}`
  const router = isLocal(textToMultiaddr(address))
    ? ` This address works only in its own network. From another network, forward ${port} on the router there, and put the address of that router into \`cluster.announce\` of that peer`
    : ''
  if (isSilent) return `no answer from %: is that machine on, and does its firewall let ${port} through?${router}`
  if (/ENETUNREACH/.test(text)) return `this machine has no network that leads to %${router && '.'}${router}`
  return `no connection to %: ${text}`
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

const LISTEN_ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE:
    'the port is in use; stop the program that uses it, or choose another port with `pinset config cluster.listen ADDRESS`',
  EACCES:
    'you have no permission to use this port; choose a port above 1023 with `pinset config cluster.listen ADDRESS`',
  EADDRNOTAVAIL: 'this machine does not have this address; use 0.0.0.0 for all its addresses',
  ENOTFOUND: 'this name has no address; use 0.0.0.0 for all addresses of this machine',
}

export function listenFailure(err: unknown): Error {
  const text = messagesOf(err).join('; ')
  // libp2p lists each address that failed, with its error.
  const [, address = '', code = ''] = /^\s*(\/\S+): .*?\b(E[A-Z]+)\b/m.exec(text) ?? []
  const advice = LISTEN_ADVICE[code]
  const message =
    advice === undefined
      ? `cannot listen: ${text.replace(/\s+/g, ' ').trim()}`
      : `cannot listen on ${address}: ${advice}`
  return new InvalidRequestError(message, { cause: err })
}

function messagesOf(err: unknown): readonly string[] {
  if (err instanceof AggregateError && err.errors.length > 0) return [...new Set(err.errors.flatMap(messagesOf))]
  return [messageOf(err)]
}
