/**
 * Gives the property tests of the packages a fixed seed, so that a commit always gets the same cases. `PINSET_SEED`
 * chooses other cases.
 */
import { configureGlobal } from 'fast-check'

const seed = Number(process.env['PINSET_SEED'] ?? 1)
if (!Number.isSafeInteger(seed)) throw new Error('PINSET_SEED must be a whole number, such as 2')
configureGlobal({ seed })
