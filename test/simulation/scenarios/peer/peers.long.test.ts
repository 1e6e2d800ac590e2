/** Golden scenarios for whole peers. See test/simulation/scenarios/README.md. */
import { join } from 'node:path'

import { runScenarios } from '../golden.ts'
import { createPeersInterpreter } from './peers-interpreter.ts'

runScenarios(join(import.meta.dirname, 'peers'), createPeersInterpreter)
