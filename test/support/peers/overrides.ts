/**
 * Faults that a real peer cannot produce cheaply. Each function changes one method of a real part, until the end of the
 * test. Prefer the real cause wherever a test can have it.
 */
import type { AbortOptions, Cluster } from '@pinset/interface'
import { once } from 'node:events'
import { onTestFinished } from 'vitest'

type Method = (...given: never[]) => unknown
type AnyMethod = (...given: unknown[]) => unknown

/** The methods of `Cluster` that never wait for another peer. */
const LOCAL_METHODS = new Set([
  'alerts',
  'catchUp',
  'changes',
  'checkPinOptions',
  'clusterStatus',
  'denylist',
  'isOnHold',
  'metrics',
  'traffic',
  'version',
])

/**
 * @param replace - gets the present method, and returns the new one.
 * @returns a function that puts the present method back before the end of the test.
 */
export function override<Name extends string, Part extends Record<Name, Method>>(
  part: Part,
  name: Name,
  replace: (real: Part[Name]) => NoInfer<Part[Name]>,
): () => void {
  const real = part[name]
  const restore = (): void => {
    part[name] = real
  }

  part[name] = replace(real.bind(part) as Part[Name])
  onTestFinished(restore)
  return restore
}

/** The promise or the stream of this method fails. */
export function fail<Name extends string>(part: Record<NoInfer<Name>, Method>, name: Name, error: Error): () => void {
  return override(part, name, () => () => toPromiseOrStream(Promise.reject(error)))
}

/** The stream of this method fails after its first items. */
export function failAfter<Name extends string>(
  part: Record<NoInfer<Name>, (...given: never[]) => AsyncIterable<unknown>>,
  name: Name,
  { items, error }: { readonly items: number; readonly error: Error },
): () => void {
  return override(part, name, (real) => {
    return async function* (...given) {
      yield* (await Array.fromAsync(real(...given))).slice(0, items)
      throw error
    }
  })
}

/**
 * This method only waits for the signal in its last argument.
 *
 * @returns a growing list with the signal of each call.
 */
export function hang<Name extends string>(part: Record<NoInfer<Name>, Method>, name: Name): AbortSignal[] {
  const signals: AbortSignal[] = []
  override(part, name, () => (...given: unknown[]) => {
    const { signal = new AbortController().signal } = (given.at(-1) ?? {}) as AbortOptions
    signals.push(signal)
    return toPromiseOrStream(rejectOnAbort(signal))
  })
  return signals
}

/** @returns a growing list with the arguments of each call. The method works as before. */
export function recordCalls<Name extends string, Part extends Record<Name, Method>>(
  part: Part,
  name: Name,
): Parameters<Part[Name]>[] {
  const calls: Parameters<Part[Name]>[] = []
  override(part as Record<Name, Method>, name, (real) => (...given) => {
    calls.push(given as Parameters<Part[Name]>)
    return real(...given)
  })
  return calls
}

/** @returns a growing list with the name of each method that reads or changes pins, content, users or peers. */
export function recordAllCalls(cluster: Cluster): string[] {
  const names: string[] = []
  for (const [part, name] of listMethods(cluster)) {
    override(part, name, (real) => (...given) => {
      names.push(name)
      return real(...given)
    })
  }
  return names
}

export function failAllCalls(cluster: Cluster, error: Error): void {
  for (const [part, name] of listMethods(cluster)) fail(part, name, error)
}

function listMethods(cluster: Cluster): [Record<string, AnyMethod>, string][] {
  const own = Object.entries(cluster).filter(([name, value]) => typeof value === 'function' && !LOCAL_METHODS.has(name))
  const namesByPart = new Map<unknown, readonly string[]>([
    [cluster, own.map(([name]) => name)],
    [cluster.content, Object.keys(cluster.content)],
    [cluster.users, ['add', 'remove', 'setQuota', 'localSigningKey']],
    [cluster.invitations, ['create', 'remove']],
  ])
  return [...namesByPart].flatMap(([part, names]) => {
    return names.map((name): [Record<string, AnyMethod>, string] => [part as Record<string, AnyMethod>, name])
  })
}

async function rejectOnAbort(signal: AbortSignal): Promise<never> {
  if (!signal.aborted) await once(signal, 'abort')
  throw signal.reason
}

/** The caller may await the result, or iterate over it. */
function toPromiseOrStream(failure: Promise<never>): Promise<never> & AsyncIterable<never> {
  failure.catch(() => {})
  return Object.assign(failure, { [Symbol.asyncIterator]: () => ({ next: () => failure }) })
}
