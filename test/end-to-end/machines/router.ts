/**
 * A home router with NAT. Machines behind it can connect to the outside, but nobody can connect to them, except through
 * a forwarded port.
 */
import { addBridge, addNamespace, ip, nft, replaceAddress } from './namespaces.ts'

export class Router {
  /** Its device `eth0` is the uplink, and its bridge `lan` is the home network. */
  readonly namespace: string
  /** The first three numbers of the addresses in the home network. The router has the number 254. */
  readonly subnet: string
  /** The address on the outside. */
  address = ''

  constructor(
    namespace: string,
    init: { readonly network: string; readonly port: string; readonly subnet: string; readonly address: string },
  ) {
    this.namespace = namespace
    this.subnet = init.subnet
    addNamespace(namespace, init)
    addBridge(namespace)
    ip('-n', namespace, 'address', 'add', `${init.subnet}.254/24`, 'dev', 'lan')
    ip('netns', 'exec', namespace, 'sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward')
    nft(
      namespace,
      `add table ip router
      add chain ip router ports { type nat hook prerouting priority dstnat; }
      add chain ip router leaving { type nat hook postrouting priority srcnat; }
      add rule ip router leaving oifname eth0 masquerade
      add chain ip router arriving { type filter hook input priority 0; }
      add rule ip router arriving iifname eth0 drop
      add chain ip router passing { type filter hook forward priority 0; }
      add rule ip router passing iifname eth0 ct state new ct status & dnat == 0 drop`,
    )
    this.setAddress(init.address)
  }

  /** Gives the router a new address on the outside. Open connections fall silent. */
  setAddress(address: string): void {
    replaceAddress(this.namespace, address)
    this.address = address
  }

  /** Forwards a TCP port of the router to a machine of the home network. */
  forward(port: number, to: { readonly address: string; readonly port: number }): void {
    nft(this.namespace, `add rule ip router ports iifname eth0 tcp dport ${port} dnat to ${to.address}:${to.port}`)
  }
}
