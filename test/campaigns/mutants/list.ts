/** All mutants. */
import { backupMutants } from './backups.ts'
import { consensusDriverMutants } from './consensus-driver.ts'
import { consensusMembershipMutants } from './consensus-membership.ts'
import { consensusMutants } from './consensus.ts'
import { denialMutants } from './content-denial.ts'
import { followMutants } from './content-follows.ts'
import { garbageMutants } from './content-garbage.ts'
import { nameMutants } from './content-names.ts'
import { originMutants } from './content-origins.ts'
import { privacyMutants } from './content-privacy.ts'
import { publicMutants } from './content-public.ts'
import { publicationMutants } from './content-publications.ts'
import { reconciliationMutants } from './content-reconciliation.ts'
import { releaseMutants } from './content-release.ts'
import { shardMutants } from './content-shards.ts'
import { uncertaintyMutants } from './content-uncertainty.ts'
import { uploadMutants } from './content-uploads.ts'
import { differentStateMutants } from './different-states.ts'
import { historyMutants } from './history.ts'
import { holdMutants } from './hold.ts'
import { mistakeMutants } from './mistakes.ts'
import type { Mutant } from './mutant.ts'
import { pinMutants } from './pins.ts'
import { progressMutants } from './progress.ts'
import { raftElectionMutants } from './raft-elections.ts'
import { raftLogMutants } from './raft-log.ts'
import { raftMembershipMutants } from './raft-membership.ts'
import { requestMutants } from './requests.ts'
import { routeMutants } from './routes.ts'
import { soundLogMutants } from './sound-log.ts'
import { storageFailureMutants } from './storage-failures.ts'
import { storageMutants } from './storage.ts'
import { transportMutants } from './transport.ts'
import { upgradeMutants } from './upgrades.ts'
import { userMutants } from './users.ts'

export const mutants: readonly Mutant[] = [
  ...raftLogMutants,
  ...raftElectionMutants,
  ...raftMembershipMutants,
  ...progressMutants,
  ...storageMutants,
  ...storageFailureMutants,
  ...soundLogMutants,
  ...transportMutants,
  ...consensusMutants,
  ...consensusDriverMutants,
  ...consensusMembershipMutants,
  ...differentStateMutants,
  ...pinMutants,
  ...requestMutants,
  ...upgradeMutants,
  ...mistakeMutants,
  ...userMutants,
  ...routeMutants,
  ...releaseMutants,
  ...reconciliationMutants,
  ...uncertaintyMutants,
  ...garbageMutants,
  ...nameMutants,
  ...uploadMutants,
  ...shardMutants,
  ...privacyMutants,
  ...publicMutants,
  ...publicationMutants,
  ...originMutants,
  ...denialMutants,
  ...followMutants,
  ...backupMutants,
  ...holdMutants,
  ...historyMutants,
]
