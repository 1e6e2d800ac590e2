/** Each attempt starts new peers. So this search removes whole ranges of steps first. */
import type { AnyStep, Run } from './run.ts'

/** Removes steps and choices while the same promise breaks, until nothing more can go or the signal is aborted. */
export async function shrink<Step extends AnyStep>(
  failed: Run<Step>,
  runSteps: (steps: readonly Step[]) => Promise<Run<Step>>,
  signal: AbortSignal,
): Promise<Run> {
  let best = failed
  const steps = (): Step[] => best.taken.map(({ step }) => step)

  const attempt = async (shorter: readonly Step[]): Promise<boolean> => {
    if (signal.aborted) return false

    const run = await runSteps(shorter)
    if (promiseOf(run) === promiseOf(failed)) best = run
    return best === run
  }

  const removeRanges = async (size: number): Promise<void> => {
    for (let at = 0; at < best.taken.length;) {
      if (!(await attempt(steps().toSpliced(at, size)))) at += size
    }
  }

  await attempt(steps().filter((_, at, all) => at === all.length - 1 || best.taken[at]?.outcome !== 'refused'))
  for (let size = best.taken.length >> 1; size > 1; size >>= 1) await removeRanges(size)

  for (let before: Run | undefined; before !== best;) {
    before = best
    await removeRanges(1)

    const choices = new Set(steps().flatMap(Object.keys))
    choices.delete('kind')
    for (const choice of choices) await attempt(steps().map((step) => omit(step, choice)))
  }
  return best
}

function promiseOf({ failure }: Run): string | undefined {
  return failure?.split(':')[0]
}

function omit<Step extends AnyStep>(step: Step, choice: string): Step {
  return Object.fromEntries(Object.entries(step).filter(([key]) => key !== choice)) as Step
}
