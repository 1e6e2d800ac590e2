/** The promises of `IpfsConnector` that keeping content rests on. Each kind of IPFS node passes all of them. */
import { describe } from 'vitest'

import { collect, file, MISSING, must, streamOf } from '../samples.ts'
import { describeCars } from './cars.ts'
import { describeContent } from './content.ts'
import { describeDamage } from './damage.ts'
import { describeKeeping } from './keeping.ts'
import type { NodeKind } from './node.ts'
import { describeOverlap } from './overlap.ts'
import { describePins } from './pins.ts'
import { describeUnusable } from './unusable.ts'

export function describeConformance(kind: NodeKind): void {
  describePins(
    kind.name,
    async () => {
      const node = await kind.start()
      return {
        ...node,
        missing: MISSING,
        store: async (text) => must((await collect(node.connector.add(streamOf([file('file', text)])))).at(0)).cid,
      }
    },
    kind,
  )
  describe(`${kind.name}:`, () => {
    describeCars(kind)
    describeContent(kind)
    describeKeeping(kind)
    describeDamage(kind)
    describeOverlap(kind)
    describeUnusable(kind)
  })
}
