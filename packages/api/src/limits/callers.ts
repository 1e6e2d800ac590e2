/**
 * Decides which caller a request counts against in the limits. Names of users have no colon, so they differ from the
 * names of groups.
 */
import { normalizeIP } from '@fastify/rate-limit'
import { LOCAL_USER, type User } from '@pinset/interface'
import { isLoopback } from '@pinset/model'
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'

import { type Caller, LOCAL_ADMINISTRATOR, LOCAL_PROGRAMS } from './shares.ts'

type RequestHead = Pick<IncomingMessage, 'headers' | 'socket'>

/** @param user - null: a program on this machine that needs no token. */
export function userCaller(user: User | null): Caller {
  if (user === null) return LOCAL_PROGRAMS
  return user.name === LOCAL_USER ? LOCAL_ADMINISTRATOR : [user.name]
}

/** Somebody without a token at the API. All strangers together have the share of one user. */
export function strangerCaller(request: RequestHead): Caller {
  return ['group: strangers', `address: ${clientAddress(request)}`]
}

/** The visitors of a user's signed URLs together have one share. They do not use up the share of this user. */
export function signedUrlCaller(request: RequestHead, signer: User): Caller {
  return [`links: ${signer.name}`, `address: ${clientAddress(request)}, links: ${signer.name}`]
}

/**
 * A visitor of the public gateway. A proxy on this machine that reports no address represents all visitors, so it may
 * use all slots.
 */
export function visitorCaller(request: RequestHead): Caller {
  const address = clientAddress(request)
  return isLoopback(address) ? LOCAL_PROGRAMS : [address]
}

/**
 * The address of the client, as `networkOf` writes it.
 *
 * Only a proxy on this machine can report another address. It appends that address to `X-Forwarded-For`; the earlier
 * entries come from the client.
 */
export function clientAddress({ headers, socket }: RequestHead): string {
  const address = networkOf(socket.remoteAddress)
  const forwarded = headers['x-forwarded-for']
  if (typeof forwarded !== 'string' || !isLoopback(address)) return address

  const reported = forwarded.slice(forwarded.lastIndexOf(',') + 1).trim()
  return isIP(reported) === 0 ? address : networkOf(reported)
}

/**
 * An IPv4 address, or the first 64 bits of an IPv6 address, because one machine can use all addresses of such a
 * network.
 */
export function networkOf(address = ''): string {
  if (address === '::1' || !address.includes(':')) return address
  // A server that listens on IPv6 sees each IPv4 client in this form, and `normalizeIP` is slow.
  return /^::ffff:(\d+\.[\d.]+)$/u.exec(address)?.[1] ?? normalizeIP(address.replace(/%.*$/u, ''))
}
