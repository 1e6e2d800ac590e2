import { builtInNode } from './kinds.ts'
import { describeConformance } from './suite.ts'

describeConformance(builtInNode)
