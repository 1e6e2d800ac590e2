import { type PeerRelation, silentLogger } from '@pinset/interface'
import { generateSecret } from '@pinset/transport'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { ClusterSecret } from '../src/repo/cluster-secret.ts'
import { dataDirectory } from '../src/repo/data-directory.ts'
import { readClusterKey, writeClusterKey } from '../src/repo/keys.ts'

it('cluster.key keeps the secret of the invitation until the log of a new peer is complete', async () => {
  const directory = dataDirectory(await mkdtemp(join(tmpdir(), 'pinset-secret-')))
  const [invited, applied] = [generateSecret(), generateSecret()]
  let relation: PeerRelation = 'joining'
  const consensus = await startConsensus()
  const settings = consensus.settings()
  consensus.settings = () => ({ ...settings, secrets: [applied] })
  const status = consensus.status()
  consensus.status = () => ({ ...status, relation })

  await writeClusterKey(directory, invited)
  const secret = new ClusterSecret({ consensus, directory, logger: silentLogger })
  await secret.start()
  expect(await readClusterKey(directory)).toEqual(invited)
  relation = 'member'
  await secret.save()
  expect(await readClusterKey(directory)).toEqual(applied)
  await secret.stop()
  await rm(directory.path, { recursive: true })
})
