import { executionAsyncResource } from 'node:async_hooks'

const keptTicks: object[] = []

/**
 * Keeps one object of `process.nextTick`, and with it their hidden class. If a full collection finds none, each later
 * tick takes four times as long, and Node.js needs several for each HTTP request. Call this before the modules are
 * loaded.
 */
export function keepTicksFast(): void {
  process.nextTick(() => keptTicks.push(executionAsyncResource()))
}
