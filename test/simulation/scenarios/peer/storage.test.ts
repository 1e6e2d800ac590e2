/** Golden scenarios for the storage. See test/simulation/scenarios/README.md. */
import { join } from 'node:path'

import { runScenarios } from '../golden.ts'
import { createStorageInterpreter } from './storage-interpreter.ts'

runScenarios(join(import.meta.dirname, 'storage'), createStorageInterpreter)
