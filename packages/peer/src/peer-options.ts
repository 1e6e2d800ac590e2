import type { Config } from '@pinset/config'
import type { Admit } from '@pinset/consensus'
import type { Logger } from '@pinset/interface'
import type { Bootstrap } from '@pinset/replica/internal'
import type { Feature } from '@pinset/sharing'

import type { DataDirectory } from './repo/data-directory.ts'
import type { Identity } from './repo/keys.ts'
import type { CreateIpfsNode } from './start-ipfs.ts'

/** What is known about a peer before it starts. */
export interface PeerOptions {
  readonly directory: DataDirectory
  readonly config: Config
  readonly identity: Identity
  readonly logger: Logger
  readonly createIpfsNode: CreateIpfsNode
  /** For tests: features besides the built-in ones. */
  readonly extraFeatures?: readonly Pick<Feature, 'create'>[] | undefined
  readonly bootstrap?: Bootstrap | undefined
  readonly admit?: Admit | undefined
}
