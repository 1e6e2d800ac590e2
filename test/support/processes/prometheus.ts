/** A real Prometheus that scrapes peers, with the alerts in `monitoring`. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { hasTools } from '../tools.ts'

const MONITORING = join(import.meta.dirname, '..', '..', '..', 'monitoring')

export const hasPrometheus = hasTools('prometheus', 'promtool')

function read(name: string): string {
  return readFileSync(join(MONITORING, name), 'utf8')
}

interface Board {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[]
}

/** The expressions of the Grafana board, with a value for each variable. */
export const BOARD_EXPRESSIONS = (JSON.parse(read('grafana-dashboard.json')) as Board).panels
  .flatMap(({ targets = [] }) => targets)
  .map(({ expr }) => expr.replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m'))

/** Every metric that the board or an alert uses. */
export const METRICS_IN_USE = [
  ...new Set([...BOARD_EXPRESSIONS, read('alerts.yml')].join('\n').match(/\b(?:pinset|process|nodejs)_\w+/g)),
]

/** Runs promtool in the folder `monitoring`. */
export function promtool(
  args: readonly string[],
  input = '',
): { readonly status: number | null; readonly stderr: string } {
  return spawnSync('promtool', args, { cwd: MONITORING, input, encoding: 'utf8' })
}

interface Sample {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [time: number, value: string]
}

export interface Alert {
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
  readonly state: 'pending' | 'firing'
}

export class TestPrometheus implements AsyncDisposable {
  readonly #process: ChildProcess
  readonly #directory: string
  readonly #url: string

  private constructor(process: ChildProcess, directory: string, url: string) {
    this.#process = process
    this.#directory = directory
    this.#url = url
  }

  /**
   * Starts Prometheus with the example configuration, on a free port of this machine.
   *
   * @param apis - the HTTP APIs of the peers.
   */
  static async start(apis: readonly string[]): Promise<TestPrometheus> {
    const directory = mkdtempSync(join(tmpdir(), 'pinset-prometheus-'))
    const config = read('prometheus.yml')
      .replaceAll('15s', '1s')
      .replace('# params:', 'params:')
      .replace('alerts.yml', join(MONITORING, 'alerts.yml'))
      .replace('- 127.0.0.1:9094', apis.map((api) => `- ${new URL(api).host}`).join('\n          '))
    writeFileSync(join(directory, 'prometheus.yml'), config)
    const child = spawn(
      'prometheus',
      [`--config.file=prometheus.yml`, '--storage.tsdb.path=data', '--web.listen-address=127.0.0.1:0'],
      { cwd: directory, stdio: ['ignore', 'ignore', 'pipe'] },
    )
    try {
      const url = await new Promise<string>((resolve, reject) => {
        let log = ''
        child.stderr.setEncoding('utf8').on('data', (text: string) => {
          log += text
          const [, address] = /msg="Listening on" address=(127\.0\.0\.1:\d+)/.exec(log) ?? []
          if (address !== undefined) resolve(`http://${address}`)
        })
        child.once('error', reject)
        child.once('exit', (code) => reject(new Error(`prometheus ended with ${code}:\n${log}`)))
      })
      return new TestPrometheus(child, directory, url)
    } catch (error) {
      child.kill('SIGKILL')
      rmSync(directory, { recursive: true, force: true })
      throw error
    }
  }

  /** The present result of an expression. */
  async query(expression: string): Promise<readonly Sample[]> {
    const { result } = await this.#get<{ readonly result: readonly Sample[] }>(
      `query?${new URLSearchParams({ query: expression }).toString()}`,
    )
    return result
  }

  async metricNames(): Promise<ReadonlySet<string>> {
    return new Set(await this.#get<readonly string[]>('label/__name__/values'))
  }

  async alerts(): Promise<readonly Alert[]> {
    return (await this.#get<{ readonly alerts: readonly Alert[] }>('alerts')).alerts
  }

  async #get<Data>(path: string): Promise<Data> {
    const res = await fetch(`${this.#url}/api/v1/${path}`, { signal: AbortSignal.timeout(10_000) })
    const response = (await res.json()) as { readonly status: string; readonly error?: string; readonly data: Data }
    if (response.status !== 'success') throw new Error(`${path}: ${response.error}`)
    return response.data
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const ended = once(this.#process, 'exit')
    this.#process.kill('SIGKILL')
    await ended
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
