/** docs/performance.json: the figures of the last `npm run bench -- report`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

import type { Comparison } from './comparison.ts'

export const REPORT_FILE = join(import.meta.dirname, '..', '..', 'docs', 'performance.json')

/** The benchmarks of the report, in the order of the page. */
export const PART_NAMES = [
  'content',
  'gateway',
  'network',
  'move-home',
  'writes',
  'library',
  'lists',
  'failover',
] as const

/** The result of one benchmark. */
export interface Part {
  /** YYYY-MM-DD, in UTC. */
  readonly date: string
  readonly commit: string
  readonly versions: string
  readonly machine: string
  /** A trial with tiny sizes. Its figures mean nothing. */
  readonly isQuick: boolean
  readonly comparisons: readonly Comparison[]
}

type Report = Partial<Record<(typeof PART_NAMES)[number], Part>>

export function readReport(): Report {
  return JSON.parse(readFileSync(REPORT_FILE, 'utf8')) as Report
}
