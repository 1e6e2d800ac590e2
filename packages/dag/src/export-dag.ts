import type { CID } from 'multiformats/cid'

import type { GetBlock } from './block-stream.ts'
import { carHeader, carSection } from './car.ts'
import { CidSet } from './cid-set.ts'
import { blockLinks } from './links.ts'

const READ_AHEAD = 32

/** A CAR file. Each block comes after a block that links to it, depth first, in the order of Kubo. */
export async function* exportDag(getBlock: GetBlock, root: CID): AsyncGenerator<Uint8Array> {
  const stack: { readonly cid: CID; bytes?: Promise<Uint8Array> }[] = [{ cid: root, bytes: getBlock(root) }]
  // Fail now if the root is missing, because an archive that has begun cannot report this.
  await stack[0]?.bytes
  yield carHeader([root])
  const visited = new CidSet()
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const { cid } = next
    if (!visited.add(cid)) continue
    // Blocks that are read together need one call of the system.
    if (next.bytes === undefined)
      for (const ahead of stack.slice(-READ_AHEAD)) (ahead.bytes ??= getBlock(ahead.cid)).catch(() => {})
    const bytes = await (next.bytes ?? getBlock(cid))
    yield* carSection({ cid, bytes })
    for (const link of blockLinks(cid, bytes).toReversed()) stack.push({ cid: link })
  }
}
