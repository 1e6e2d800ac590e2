/**
 * For each mutant, a seed with which the model alone finds it. A change of `test/model/steps.ts` gives the seeds other
 * steps. Then `npm run mutants -- --model` searches again, and prints the new seeds.
 */
export const MODEL_SEEDS: Readonly<Record<string, number>> = {}
