/** Names the files in missing shards. This needs only the top, which every peer stores. */
import { dagKey, type GetBlock, RAW, storedLinks } from '@pinset/dag'
import type { AbortOptions, Consensus, GlobalPinInfo, IpfsContent, Logger } from '@pinset/interface'
import { attempt, shardsOf } from '@pinset/model'
import { pause } from '@pinset/resources'
import { decodeNode } from '@pinset/unixfs'
import { CID } from 'multiformats/cid'

import { readShardList } from './shard-lists.ts'

const MAX_PATHS = 20
const MAX_PATH_CHARACTERS = 1024
const MAX_SEARCH_MS = 5000

interface Components {
  readonly consensus: Pick<Consensus, 'find'>
  readonly ipfs: Pick<IpfsContent, 'open'>
  readonly logger: Logger
}

interface Step {
  readonly cid: CID
  readonly path: string
}

/**
 * Returns the status with `shards.missingPaths`. The list may be incomplete, because the search ends after 20 paths or
 * five seconds. The path `/` means that the pin is one file, or that the names in its root folder are missing too.
 */
export async function withMissingPaths(
  { consensus, ipfs, logger }: Components,
  info: GlobalPinInfo,
  options: AbortOptions,
): Promise<GlobalPinInfo> {
  const { cid: root, shards } = info
  if (shards === undefined || shards.missing.length === 0) return info

  const [record] = (await consensus.find([root], { signal: options.signal })).records
  const timeout = AbortSignal.timeout(MAX_SEARCH_MS)
  const signal = options.signal ? AbortSignal.any([options.signal, timeout]) : timeout
  const paths = new Set<string>()

  try {
    using reader = await ipfs.open(root, { offline: true, signal })
    const getBlock: GetBlock = async (cid) => {
      await pause()
      timeout.throwIfAborted()
      return await reader.getBlock(cid)
    }
    const top = await readPieces(shardsOf(record?.pin)?.slice(0, 1) ?? [], getBlock)
    const missing = await readPieces(shards.missing, getBlock)

    const stack: Step[] = [{ cid: root, path: '' }]
    for (let step = stack.pop(); step !== undefined && paths.size < MAX_PATHS; step = stack.pop()) {
      if (missing.has(dagKey(step.cid))) {
        paths.add(step.path || '/')
      } else if (top.delete(dagKey(CID.createV1(RAW, step.cid.multihash)))) {
        for (const next of listSteps(step, await getBlock(step.cid)).toReversed()) stack.push(next)
      }
    }
  } catch (err) {
    options.signal?.throwIfAborted()
    logger.debug(`Cannot name all missing files of ${root.toString()}`, { err })
  }
  return { ...info, shards: { ...shards, missingPaths: [...paths].sort() } }
}

async function readPieces(shards: readonly CID[], getBlock: GetBlock): Promise<Set<string>> {
  const keys = new Set<string>()
  for (const shard of shards) {
    for (const cid of (await readShardList(shard, getBlock)).pieces) keys.add(dagKey(cid))
  }
  return keys
}

function listSteps({ cid, path }: Step, block: Uint8Array): readonly Step[] {
  const node = attempt(() => decodeNode(cid, block))
  if (node?.kind !== 'directory') return storedLinks(cid, block).map((link) => ({ cid: link, path }))

  return [
    ...node.entries.map((entry) => ({
      cid: entry.cid,
      path: `${path}/${entry.name.toString()}`.slice(-MAX_PATH_CHARACTERS),
    })),
    ...node.shards.map((part) => ({ cid: part.cid, path })),
  ]
}
