import type { Transport } from '@libp2p/interface'
import type { Libp2pOptions } from 'libp2p'

export type TransportFactory = NonNullable<Libp2pOptions['transports']>[number]
export type Components = Parameters<TransportFactory>[0]

/** The part of a transport that opens connections. */
export interface Dialer extends Pick<Transport, 'dial'> {
  stop?(): Promise<void>
}
