import type { ConnectionEncrypter, Upgrader } from '@libp2p/interface'

type Encrypter = Pick<ConnectionEncrypter, 'protocol' | 'secureOutbound'>
/** The private method that negotiates the encryption of a dial. It uses no other member of the upgrader. */
type EncryptOutbound = (this: { connectionEncrypters: Map<string, Encrypter> }, ...args: unknown[]) => unknown

/**
 * Adds an encrypter that dials offer last, and that inbound connections cannot choose.
 *
 * Patches the upgrader of libp2p 3.5.2, which has one list for both directions.
 */
export function offerOnlyOutbound(upgrader: Upgrader, encrypter: Encrypter): void {
  const encrypt = Reflect.get(upgrader, '_encryptOutbound') as EncryptOutbound
  Reflect.set(upgrader, '_encryptOutbound', (...args: unknown[]) => {
    const connectionEncrypters = new Map<string, Encrypter>(upgrader.getConnectionEncrypters())
    return encrypt.apply({ connectionEncrypters: connectionEncrypters.set(encrypter.protocol, encrypter) }, args)
  })
}
