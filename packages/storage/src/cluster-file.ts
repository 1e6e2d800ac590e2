/**
 * The file `cluster.json` says which database this peer uses, and how the peer finds its cluster again if the database
 * is lost.
 *
 * It is written before a database is replaced. So after a crash, the next start knows what to do.
 *
 * A peer that joins again also needs the secret of the cluster. The program keeps that.
 */
import type { KnownCluster } from '@pinset/interface'
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'

import type { KeyValueEnvironment } from './key-value.ts'

/** The name of the file says what happens to the database, because a rename works even on a full disk. */
const NAMES = {
  'in-use': 'cluster.json',
  /** The database must not be used again. It stays in place, and can be read. */
  abandoned: 'cluster.abandoned.json',
  /** A leader can replace the abandoned database, so the next start sets it aside. */
  replaceable: 'cluster.replaceable.json',
} as const

type DatabaseStatus = keyof typeof NAMES

const clusterRecord = z.object({
  clusterId: z.string(),
  epoch: z.int(),
  addresses: z.array(z.string()).readonly(),
  canRejoin: z.boolean(),
  /** The id of the last database of this peer. */
  storageId: z.string(),
})

export type ClusterRecord = z.output<typeof clusterRecord>

/** Null if there is no valid file. */
export async function readClusterFile(environment: KeyValueEnvironment): Promise<ClusterRecord | null> {
  return (await ClusterFile.read(environment)).record
}

/** The only writer of the file. Its changes wait for each other. */
export class ClusterFile {
  readonly #environment: KeyValueEnvironment
  #record: ClusterRecord | null
  #status: DatabaseStatus
  #last: Promise<unknown> = Promise.resolve()

  private constructor(environment: KeyValueEnvironment, record: ClusterRecord | null, status: DatabaseStatus) {
    this.#environment = environment
    this.#record = record
    this.#status = status
  }

  static async read(environment: KeyValueEnvironment): Promise<ClusterFile> {
    for (const status of ['in-use', 'abandoned', 'replaceable'] as const) {
      const content = await environment.readFile(NAMES[status])
      if (content !== null) return new ClusterFile(environment, parse(content), status)
    }
    return new ClusterFile(environment, null, 'in-use')
  }

  /** Null if there is no valid file. Then the peer cannot rejoin its cluster by itself. */
  get record(): ClusterRecord | null {
    return this.#record
  }

  get status(): DatabaseStatus {
    return this.#status
  }

  async write(record: ClusterRecord): Promise<void> {
    await this.#change(() => this.#write(record))
  }

  /** Stores where the cluster is now. Changes nothing if the database must not be used again. */
  async remember(record: ClusterRecord): Promise<void> {
    await this.#change(async () => {
      const isNews = this.#status === 'in-use' && !isDeepStrictEqual(record, this.#record)
      if (isNews) await this.#write(record)
    })
  }

  /**
   * Records that the present database must not be used again. Returns null if the peer cannot rejoin its cluster: then
   * it keeps the database.
   */
  async abandon(): Promise<KnownCluster | null> {
    return await this.#change(async () => {
      if (this.#record?.canRejoin !== true) return null
      await this.#rename('in-use', 'abandoned')
      return this.#record
    })
  }

  /** Changes nothing unless the database is abandoned. */
  async allowReplacement(): Promise<void> {
    await this.#change(() => this.#rename('abandoned', 'replaceable'))
  }

  /** Resolves once all changes have ended. */
  async settled(): Promise<void> {
    await this.#last
  }

  async #write(record: ClusterRecord): Promise<void> {
    await this.#environment.writeFile(NAMES['in-use'], new TextEncoder().encode(`${JSON.stringify(record, null, 2)}\n`))
    if (this.#status !== 'in-use') await this.#environment.remove(NAMES[this.#status])
    this.#record = record
    this.#status = 'in-use'
  }

  async #rename(from: DatabaseStatus, to: DatabaseStatus): Promise<void> {
    if (this.#status !== from) return
    await this.#environment.remove(NAMES[to])
    await this.#environment.rename(NAMES[from], NAMES[to])
    this.#status = to
  }

  #change<Result>(change: () => Promise<Result>): Promise<Result> {
    const changed = this.#last.then(change)
    this.#last = changed.catch(() => {})
    return changed
  }
}

function parse(content: Uint8Array): ClusterRecord | null {
  try {
    return clusterRecord.parse(JSON.parse(new TextDecoder().decode(content)))
  } catch {
    return null
  }
}
