import dns from 'node:dns'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished } from 'vitest'

/**
 * Lets this process find all names at loopback during one test. `dns.lookup` asks the system, so a local DNS server
 * cannot do this.
 */
export function resolveToLoopback(): void {
  const { lookup } = dns
  const use = (chosen: unknown): void => {
    Object.assign(dns, { lookup: chosen })
    syncBuiltinESMExports()
  }
  use((_: string, ...rest: unknown[]): unknown => Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]))
  onTestFinished(() => use(lookup))
}
