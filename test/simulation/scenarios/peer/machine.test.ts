/** Golden scenarios for the pinset machine. See test/simulation/scenarios/README.md. */
import { join } from 'node:path'

import { runScenarios } from '../golden.ts'
import { createMachineInterpreter } from './machine-interpreter.ts'

runScenarios(join(import.meta.dirname, 'machine'), createMachineInterpreter)
