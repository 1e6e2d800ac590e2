import { afterEach, describe } from 'vitest'

import { negotiationSuite } from '../../libp2p/test/negotiation-suite.ts'
import { TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

describe('the libp2p node of the IPFS node', () => {
  negotiationSuite(async () => ({ address: await (await nodes.start()).address(), protocol: '/ipfs/ping/1.0.0' }))
})
