/** Looks for files such as `.env`. It reads all folders and the first block of each file, and asks only members. */
import { DAG_PB, dagKey, DagWalk, type GetBlock, IDENTITY, RAW, readableLinks } from '@pinset/dag'
import { type AbortOptions, type Consensus, type IpfsConnector, messageOf, type Rpc } from '@pinset/interface'
import { askStat } from '@pinset/members'
import { attempt, countText } from '@pinset/model'
import { decodeNode } from '@pinset/unixfs'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import { basename } from 'node:path'

/** People do not see these files in their folders, and they often have secrets. */
const HIDDEN_NAME = /^\.(?:git|ssh|npmrc|htpasswd|env|env\.(?!(?:example|sample|template)$).+)$/iu
/** A data directory of Pinset, its keys and its backups. */
const PINSET_NAME = /^(?:\.pinset|identity\.json|cluster\.key|local\.token|(?:pinset(?:-.+)?|outvoted-\d+)\.backup)$/iu
/** Everything inside these folders counts as secret too. */
const SECRET_FOLDER = /^\.(?:git|ssh|pinset)$/iu

const MAX_BLOCKS = 200_000
/** The search fails if no block arrives for this time. */
const IDLE_MS = 30_000
const MAX_REPORTED_PATHS = 5
const MAX_PATH_CHARACTERS = 120
const MAX_REMEMBERED_BLOCKS = 50_000

export interface SecretFilesComponents {
  readonly consensus: Pick<Consensus, 'status'>
  readonly ipfs: Pick<IpfsConnector, 'has' | 'open'>
  readonly rpc: Pick<Rpc, 'call'>
}

export type SecretSearch =
  | { readonly kind: 'none' }
  | { readonly kind: 'found'; readonly paths: readonly string[] }
  | { readonly kind: 'unchecked'; readonly reason: string }

interface Step {
  readonly cid: CID
  /** Only the end of a long path. */
  readonly path: string
  readonly isSecret?: boolean
}

export class SecretFiles {
  readonly #components: SecretFilesComponents
  /** The blocks without such files below them, by `dagKey`. So the next version costs only what has changed. */
  readonly #harmless = new LRUCache<string, true>({ max: MAX_REMEMBERED_BLOCKS })

  constructor(components: SecretFilesComponents) {
    this.#components = components
  }

  /**
   * @param rootPaths - the known names or paths of the root. No block contains them.
   * @throws only when the signal is aborted.
   */
  async search(root: CID, rootPaths: readonly string[], { signal }: AbortOptions): Promise<SecretSearch> {
    const secretName = rootPaths.map(findSecretName).find((name) => name !== undefined)
    if (secretName !== undefined) return { kind: 'found', paths: [secretName] }
    if (this.#isHarmless(root)) return { kind: 'none' }

    try {
      if (!(await this.#isStored(root, signal))) return { kind: 'unchecked', reason: 'no peer that responds stores it' }

      using reader = await this.#components.ipfs.open(root, { onlyMembers: true, waitMs: IDLE_MS, signal })
      return await this.#walk(root, reader.getBlock)
    } catch (error) {
      signal?.throwIfAborted()
      return { kind: 'unchecked', reason: messageOf(error) }
    }
  }

  #isHarmless(cid: CID): boolean {
    return cid.code === RAW || this.#harmless.get(dagKey(cid)) === true
  }

  /** A read would wait for a block that no member has. */
  async #isStored(root: CID, signal: AbortSignal | undefined): Promise<boolean> {
    const { consensus, ipfs, rpc } = this.#components
    const [isHere] = await ipfs.has([root], { blocks: true, signal })
    if (isHere === true || root.multihash.code === IDENTITY) return true

    const members = consensus.status().members.filter(({ reachable }) => reachable)
    const responses = await Promise.all(members.map(({ peerId }) => askStat(rpc, peerId, [root], { signal })))
    return responses.some(({ results }) => results.some(({ has }) => has !== 'nothing'))
  }

  async #walk(root: CID, getBlock: GetBlock): Promise<SecretSearch> {
    const paths: string[] = []
    const seen = new Set<string>()
    using walk = new DagWalk<Step>(getBlock, { skip: ({ cid }) => seen.has(dagKey(cid)) })
    walk.add([{ cid: root, path: '' }])

    while (paths.length < MAX_REPORTED_PATHS) {
      const next = await walk.next()
      if (next === undefined) break

      seen.add(dagKey(next.step.cid))
      if (seen.size > MAX_BLOCKS) {
        return { kind: 'unchecked', reason: `it has more than ${countText(MAX_BLOCKS, 'file')}` }
      }

      const steps = listSteps(next.step, next.block)
      // Remember the files now, so that a repeated search skips them.
      if (steps.length === 0) this.#harmless.set(dagKey(next.step.cid), true)

      for (const { path, isSecret } of steps) {
        if (isSecret) paths.push(path)
      }
      walk.add(steps.filter(({ cid, isSecret }) => !isSecret && !this.#isHarmless(cid)))
    }
    if (paths.length > 0) return { kind: 'found', paths: paths.slice(0, MAX_REPORTED_PATHS) }

    // The root comes last, so it stays longest.
    for (const key of [...seen].slice(0, MAX_REMEMBERED_BLOCKS).toReversed()) this.#harmless.set(key, true)
    return { kind: 'none' }
  }
}

function isSecretName(name: string): boolean {
  return HIDDEN_NAME.test(name) || PINSET_NAME.test(name)
}

function findSecretName(path: string): string | undefined {
  const name = basename(path)
  return isSecretName(name) ? name : path.split(/[/\\]/u).find((folder) => SECRET_FOLDER.test(folder))
}

/** The links of a block that may lead to a folder. */
function listSteps({ cid, path }: Step, block: Uint8Array): readonly Step[] {
  const node = cid.code === DAG_PB ? attempt(() => decodeNode(cid, block)) : undefined
  if (node === undefined) return readableLinks(cid, block).map((link) => ({ cid: link, path }))
  if (node.kind !== 'directory') return []

  const entries = node.entries.map((entry) => {
    const name = entry.name.toString()
    const whole = path === '' ? name : `${path}/${name}`
    return { cid: entry.cid, path: whole.slice(-MAX_PATH_CHARACTERS), isSecret: isSecretName(name) }
  })
  return [...entries, ...node.shards.map((shard) => ({ cid: shard.cid, path }))]
}
