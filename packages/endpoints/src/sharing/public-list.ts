/** The public list tells volunteers which pins they can keep. The routes for IPNS names publish it. */
import type { PeerInfo } from '@pinset/interface'
import { isLoopback, isPrivateAddress } from '@pinset/model'

import type { Publication } from './ipns.ts'

/** The list of public pins is stored as the versions of this name. Its owner is `INTERNAL_OWNER`. */
export const LIST_NAME = 'pinset-list'

/** From where a URL can be opened, the widest reach first. */
const REACHES = ['internet', 'network', 'machine'] as const

/** Returns from where a URL can be opened at best. It judges only by the host, and knows no firewall. */
export function reachOf(url: string): (typeof REACHES)[number] {
  const { hostname } = new URL(url)
  if (isLoopback(hostname)) return 'machine'

  const address = hostname.startsWith('[') ? `/ip6/${hostname.slice(1, -1)}/` : `/ip4/${hostname}/`
  return isPrivateAddress(address) ? 'network' : 'internet'
}

/** Returns the URL of the public gateway with the widest reach, or undefined if no peer has a gateway. */
export function chooseGateway(peers: readonly Pick<PeerInfo, 'gateway'>[]): string | undefined {
  const urls = peers.flatMap(({ gateway }) => gateway ?? []).sort()
  return REACHES.flatMap((reach) => urls.filter((url) => reachOf(url) === reach))[0]
}

/** Returns the command with which a volunteer follows the list of pins at this gateway. */
export function volunteerCommand({ ipnsName }: Pick<Publication, 'ipnsName'>, gateway: string): string {
  return `pinset follow ${gateway}/ipns/${ipnsName} --name list-${ipnsName.slice(-6)}`
}
