/** The streams, environment and signals of a command. Tests use their own. */
import type * as peer from '@pinset/peer'
import type { Readable, Writable } from 'node:stream'

/** Functions that create and run a peer. */
export type PeerModule = Pick<
  typeof peer,
  | 'checkBackupFile'
  | 'hasPeer'
  | 'initPeer'
  | 'startPeer'
  | 'recoverCluster'
  | 'readBackupPins'
  | `salvage${'Backup' | 'Blocks' | 'Pins'}`
>

/**
 * `columns` is set if `isTTY` is true. It is 0 if the terminal does not know its width. `fd` is the file descriptor, if
 * there is one.
 */
export type Output = Writable & { readonly isTTY?: boolean; readonly columns?: number; readonly fd?: number }

export interface Io {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly stdin: Readable & { readonly isTTY?: boolean }
  readonly stdout: Output
  readonly stderr: Output
  /** Aborted when the user wants the command to stop. The reason is the name of the signal. */
  readonly interrupt: AbortSignal
  /** Loaded only if a command needs it, because loading libp2p takes longer than most commands. */
  readonly loadPeer: () => Promise<PeerModule>
}
