/** Makes the line of a home router slow or long. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'

import { until } from '../../support/processes/spawned-cluster.ts'
import { ip } from './namespaces.ts'
import type { Router } from './router.ts'

const DELAY_LINE = join(import.meta.dirname, 'delay-line.py')
const QUIET_MS = 500
/** Heartbeats and pings need less than this. */
const QUIET_BYTES_PER_SECOND = 20_000

/** Limits what a router or a machine sends to the outside. Packets wait in its queue for up to `queueMs`. */
export function limitUplink(
  router: Pick<Router, 'namespace'>,
  line: { readonly megabits: number; readonly queueMs: number },
): void {
  const tbf = ['tbf', 'rate', `${line.megabits}mbit`, 'burst', '16kb', 'latency', `${line.queueMs}ms`]
  tc(router, 'qdisc', 'replace', 'dev', 'eth0', 'root', ...tbf)
}

/** Makes new connections of a machine use CUBIC. This is the default of Linux, and it fills every queue. */
export function useCubic(namespace: string, router: Router): void {
  ip('-n', namespace, 'route', 'replace', 'default', 'via', `${router.subnet}.254`, 'congctl', 'cubic')
}

/** The counters of `limitUplink`. The bytes include the headers of all packets. */
export function uplinkOf(router: Router): { readonly bytes: number; readonly backlog: number } {
  const [queue] = JSON.parse(tc(router, '-json', '-stats', 'qdisc', 'show', 'dev', 'eth0')) as [never]
  return queue
}

/**
 * Waits until the uplink carries no content any more.
 *
 * @returns all bytes that it has sent.
 */
export async function bytesWhenQuiet(router: Router): Promise<number> {
  let last = { bytes: -Infinity, atMs: 0 }
  const isQuiet = async (): Promise<boolean> => {
    const before = last
    last = { bytes: uplinkOf(router).bytes, atMs: performance.now() }
    return ((last.bytes - before.bytes) * 1000) / (last.atMs - before.atMs) < QUIET_BYTES_PER_SECOND
  }
  await until('the uplink is quiet', isQuiet, { pauseMs: QUIET_MS, timeoutMs: 600_000 })
  return last.bytes
}

/**
 * Delays the packets between a router and the outside. Call it once, before `limitUplink`. It needs Python, because
 * many kernels lack netem. The line ends with the namespace of the router.
 */
export async function delayLine(router: Router, { roundTripMs }: { readonly roundTripMs: number }): Promise<void> {
  const link = (...args: readonly string[]): void => ip('-n', router.namespace, 'link', ...args)
  ip('-n', router.namespace, 'address', 'flush', 'dev', 'eth0')
  link('set', 'eth0', 'down', 'name', 'cable')
  const command = ['netns', 'exec', router.namespace, 'python3', DELAY_LINE, 'eth0', 'far', `${roundTripMs / 2}`]
  const line = spawn('ip', command, { stdio: ['ignore', 'pipe', 'inherit'] })
  await Promise.race([once(line.stdout, 'data'), once(line, 'exit')])
  link('add', 'outside', 'type', 'bridge')
  for (const device of ['cable', 'far']) link('set', device, 'master', 'outside')
  // Otherwise the bridge would take the packets for the router before the line does.
  link('set', 'outside', 'arp', 'off')
  for (const device of ['cable', 'far', 'outside', 'eth0']) link('set', device, 'txqueuelen', '10000', 'up')
  router.setAddress(router.address)
}

function tc({ namespace }: Pick<Router, 'namespace'>, ...args: readonly string[]): string {
  return execFileSync('tc', ['-n', namespace, ...args], { encoding: 'utf8' })
}
