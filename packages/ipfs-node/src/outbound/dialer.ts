import type { Transport } from '@libp2p/interface'

/** The part of a transport that opens connections. */
export interface Dialer extends Pick<Transport, 'dial'> {
  stop?(): Promise<void>
}
