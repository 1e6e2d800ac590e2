/** The commands that change network namespaces. */
import { execFileSync } from 'node:child_process'

export function ip(...args: readonly string[]): void {
  execFileSync('ip', args)
}

/** @returns the output of `nft`. */
export function nft(namespace: string, command: string): string {
  return execFileSync('ip', ['netns', 'exec', namespace, 'nft', command], { encoding: 'utf8' })
}

/**
 * Creates a namespace whose device `eth0` is plugged into the bridge `lan` of the namespace `network`, as the device
 * `port`.
 */
export function addNamespace(namespace: string, cable: { readonly network: string; readonly port: string }): void {
  const { network, port } = cable
  ip('netns', 'add', namespace)
  ip('-n', namespace, 'link', 'set', 'lo', 'up')
  ip('-n', namespace, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', port, 'netns', network)
  ip('-n', network, 'link', 'set', port, 'master', 'lan', 'up')
  ip('-n', namespace, 'link', 'set', 'eth0', 'up')
}

export function addBridge(namespace: string): void {
  ip('-n', namespace, 'link', 'add', 'lan', 'type', 'bridge')
  ip('-n', namespace, 'link', 'set', 'lan', 'up')
}

/** Replaces the addresses of `eth0` with one address of a /24 or /64 network. The routes of the device are lost. */
export function replaceAddress(namespace: string, address: string): void {
  ip('-n', namespace, 'address', 'flush', 'dev', 'eth0', 'scope', 'global')
  const network = address.includes(':') ? [`${address}/64`, 'nodad'] : [`${address}/24`]
  ip('-n', namespace, 'address', 'add', ...network, 'dev', 'eth0')
}
