import { describe } from 'vitest'

import { hasKubo } from '../../../../test/support/kubo/test-kubo.ts'
import { kubo } from './kinds.ts'
import { describeConformance } from './suite.ts'

describe.skipIf(!hasKubo)('conformance', () => {
  describeConformance(kubo)
})
