/**
 * The content that one owner may read: the DAGs of the owner's pins.
 *
 * Public pins of others are not readable, because the response would tell that the cluster pins them. Content of the
 * IPFS network is not readable either, because the peer would store it outside of every quota. The owner can pin such
 * content first.
 */
import { type AbortOptions, type IpfsContent, NotFoundError, type Pin, type Scope } from '@pinset/interface'
import { bothVersionsOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import * as raw from 'multiformats/codecs/raw'

import { mayBeBehind } from '../failure.ts'
import { restrictOrigins } from '../origins.ts'
import { onlyAdds } from './only-adding.ts'
import { findOwn, type Owned } from './owner-view.ts'

/** How much of a DAG is read. A direct pin allows only its root block. */
type Extent = 'root-block' | 'whole-dag'

/**
 * Like `Cluster.content`, for one request. Reads throw `NotFoundError` for content that the owner does not pin, and
 * `ForbiddenError` for the scope `add`.
 */
export function ownContent(owned: Owned, scope: Scope): IpfsContent {
  const { content } = owned.cluster
  const mayRead = scope === 'pin'
  const check = async (cid: CID, extent: Extent, options?: AbortOptions): Promise<void> => {
    if (!mayRead) throw onlyAdds('read content')
    if (!(await isReadable(owned, cid, extent, options))) throw notOwn(cid)
  }

  return {
    async open(root, options) {
      if (!mayRead) throw onlyAdds('read content')
      if (await isReadable(owned, root, 'whole-dag', options)) return await content.open(root, options)

      await check(root, 'root-block', options)
      const reader = await content.open(root, options)
      return {
        getBlock: (cid) => (cid.toV1().equals(root.toV1()) ? reader.getBlock(cid) : Promise.reject(notOwn(cid))),
        [Symbol.dispose]: () => reader[Symbol.dispose](),
      }
    },

    async *blocks(cids, options = {}) {
      const { pin } = options
      const isPin = (cid: CID): boolean => cid.toV1().equals(pin?.toV1())
      if (pin === undefined) {
        for (const cid of cids) await check(cid, 'root-block', options)
      } else {
        await check(pin, cids.every(isPin) ? 'root-block' : 'whole-dag', options)
      }

      yield* content.blocks(cids, { ...options, within: pin })
    },

    // These two methods reveal no more than pinning the CID would. `pinset add` needs `has` to send only new blocks.
    async has(cids, options = {}) {
      // If a block is missing, a Kubo counts its copy of `pin` as damaged.
      const { pin } = options
      if (pin !== undefined && !(await isReadable(owned, pin, 'root-block', options))) {
        throw new NotFoundError(`you may check only your own pins; pin ${pin.toString()} first, or leave out \`pin\``)
      }

      return await content.has(cids, options)
    },

    async resolve(path, options = {}) {
      restrictOrigins(options)
      return await content.resolve(path, { ...options, allowsPrivate: false })
    },
  }
}

/**
 * Whether the owner has a pin of this CID that covers the extent.
 *
 * @throws {NoLeaderError} when this peer knows no such pin, and may be behind.
 */
async function isReadable(owned: Owned, cid: CID, extent: Extent, { signal }: AbortOptions = {}): Promise<boolean> {
  const isEnough = ({ mode }: Pin): boolean => mode === 'recursive' || extent === 'root-block' || cid.code === raw.code
  const findPins = async (): Promise<readonly Pin[]> => {
    // The host name of a website and a request for blocks use version 1 of the CID, also if the pin has version 0.
    const { records } = await findOwn(owned, bothVersionsOf(cid), { signal })
    return records.flatMap((record) => record?.pin ?? [])
  }

  if ((await findPins()).some(isEnough)) return true

  // Another peer may have added the pin just now.
  const isCurrent = await owned.cluster.catchUp({ signal })
  const pins = await findPins()
  if (pins.length === 0 && !isCurrent) throw mayBeBehind()
  return pins.some(isEnough)
}

/** The error for a CID that is not readable. */
function notOwn(cid: CID): NotFoundError {
  return new NotFoundError(
    `you may read only your own pins, and ${cid.toString()} is none; give the CID of your pin with a path, or pin this CID first`,
  )
}
