import type { ConnectionEncrypter, Upgrader } from '@libp2p/interface'

import { PatchMismatchError, warnOnce } from './mismatch.ts'

type Encrypter = Pick<ConnectionEncrypter, 'protocol' | 'secureOutbound'>

/**
 * Adds an encrypter that dials offer last, and that inbound connections cannot choose.
 *
 * Patches the upgrader of libp2p, which has one list for both directions. If the patch does not fit, the encrypter is
 * left out, because the list would offer it to every node that connects.
 */
export function offerOnlyOutbound(upgrader: Upgrader, encrypter: Encrypter): void {
  const encrypt: unknown = Reflect.get(upgrader, '_encryptOutbound')
  if (typeof encrypt !== 'function' || !('connectionEncrypters' in upgrader)) {
    warnOnce(new PatchMismatchError('libp2p', `it cannot dial with ${encrypter.protocol}`))
    return
  }

  Reflect.set(upgrader, '_encryptOutbound', (...args: unknown[]): unknown => {
    const encrypters = new Map<string, Encrypter>(upgrader.getConnectionEncrypters())
    encrypters.set(encrypter.protocol, encrypter)

    const view: unknown = Object.create(upgrader, { connectionEncrypters: { value: encrypters } })
    return Reflect.apply(encrypt, view, args)
  })
}
