import { silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { describe, expect, it, onTestFinished } from 'vitest'

import { Reprovider } from '../src/routing/reprovider.ts'
import { until } from './test-nodes.ts'

const PRIVATE = CID.parse('bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm')
const PUBLIC = CID.parse('bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4')

describe('Reprovider', () => {
  it('announces a public pin, and no private pin', async () => {
    const announced: string[] = []
    const reprovider = new Reprovider({
      libp2p: {
        contentRouting: {
          provide: async (cid) => void announced.push(cid.toString()),
          cancelReprovide: async () => {},
        },
      },
      table: { get: (cid) => ({ cid, isRecursive: true, clusterId: '' }), *list() {} },
      tops: { hasRoot: () => false, listRoots: () => [], settle: async () => {} },
      access: { isOnHold: false, isPublic: (cid) => cid.equals(PUBLIC) },
      logger: silentLogger,
    })
    onTestFinished(() => reprovider.stop())
    reprovider.announce(PRIVATE)
    reprovider.announce(PUBLIC)
    await until(() => announced.includes(PUBLIC.toString()))
    expect(announced).toEqual([PUBLIC.toString()])
  })
})
