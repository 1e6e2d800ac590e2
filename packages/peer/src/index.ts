/**
 * A peer: create its data directory (`initPeer`), and run it (`startPeer`).
 *
 * @module `@pinset/peer`
 */
export type { Admit } from '@pinset/consensus'
export { checkBackupFile, readBackupPins } from './backups/backup-pins.ts'
export type { BootstrapOptions } from '@pinset/replica/internal'
export { type InitializedPeer, type InitMode, initPeer, type InitPeerOptions } from './offline/init-peer.ts'
export { recoverCluster, type RecoverClusterOptions, type RecoveryPlan } from './offline/recover-cluster.ts'
export { salvageBackup, salvageBlocks, salvagePins } from './offline/salvage.ts'
export { hasPeer } from './repo/config.ts'
export { type RunFile, type RunningPeer, startPeer, type StartPeerOptions } from './start-peer.ts'
export { VERSION } from './version.ts'
