/** A source that is no Pinset. Its name points into a folder, and it may lack a block of its newest edition. */
import { CID } from 'multiformats/cid'

import { createNameKey } from '../../../packages/sources/test/name-servers.ts'
import { serve } from '../../../packages/sources/test/web-server.ts'
import { folderToCar } from '../../support/peers/index.ts'

/** The name of the follow. */
export const STRANGER = 'stranger'

interface Edition {
  /** The CID of the folder around the site. */
  readonly root: string
  readonly page: string
  readonly isComplete: boolean
}

export interface Stranger extends Disposable {
  readonly url: string
  /** `/ipns/KEY` */
  readonly path: string
  /** The oldest first. */
  readonly editions: readonly Edition[]
  publish(options: Pick<Edition, 'isComplete'>): Promise<void>
}

export async function startStranger(): Promise<Stranger> {
  const key = await createNameKey()
  const path = `/ipns/${key.name}`
  const editions: Edition[] = []
  const blocks = new Map<string, Uint8Array>()
  let record: Uint8Array | undefined

  const server = await serve(({ pathname }, _request, response) => {
    if (pathname !== path) return blocks.get(CID.parse(pathname.replace('/ipfs/', '')).multihash.bytes.join()) ?? 404

    response.setHeader('content-type', 'application/vnd.ipfs.ipns-record')
    return record ?? 404
  })

  const publish: Stranger['publish'] = async ({ isComplete }) => {
    const number = editions.length + 1
    const [page, supplement] = [`edition ${number}`, `supplement ${number}`]
    const folder = await folderToCar({ 'site/page': page, 'site/supplement': supplement })
    for (const { cid, bytes } of folder.blocks) {
      if (isComplete || Buffer.from(bytes).toString() !== supplement) blocks.set(cid.multihash.bytes.join(), bytes)
    }

    record = await key.sign(`/ipfs/${folder.cid}/site`, number)
    editions.push({ root: folder.cid, page, isComplete })
  }

  return { ...server, path, editions, publish }
}
