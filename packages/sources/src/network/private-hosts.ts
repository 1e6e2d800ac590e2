/** Tells private networks from the internet. */
import { isPrivateIp } from '@libp2p/utils'
import { BlockList, isIP } from 'node:net'

/** Only this range has public IPv6 addresses. The rest includes the ranges that contain an IPv4 address. */
const GLOBAL_IPV6 = new BlockList()
GLOBAL_IPV6.addSubnet('2000::', 3, 'ipv6')
/** Multicast, and the IPv6 tunnels Teredo and 6to4. */
const NOT_PUBLIC = new BlockList()
NOT_PUBLIC.addSubnet('224.0.0.0', 4)
NOT_PUBLIC.addSubnet('2001::', 32, 'ipv6')
NOT_PUBLIC.addSubnet('2002::', 16, 'ipv6')
/** A name without a dot, or with a suffix for local networks. */
const PRIVATE_NAME = /^[^.]+$|\.(?:localhost|local|lan|internal|home\.arpa)$/u

/**
 * Whether the host of a URL is in a private network. Does not ask DNS, because the owner of a public name chooses the
 * response.
 */
export function isPrivateHost(hostname: string): boolean {
  const host = hostname.replace(/^\[|\]$/g, '')
  return isIP(host) === 0 ? PRIVATE_NAME.test(host) : !isPublicIp(host)
}

/** Whether an IPv4 or IPv6 address names one host on the internet. */
export function isPublicIp(ip: string): boolean {
  if (isIP(ip) === 4) return isPrivateIp(ip) === false && !NOT_PUBLIC.check(ip)
  return GLOBAL_IPV6.check(ip, 'ipv6') && !NOT_PUBLIC.check(ip, 'ipv6')
}
