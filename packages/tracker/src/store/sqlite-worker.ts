/**
 * The program that `SqliteThread` runs in its thread. It is an entry point of the bundle. It imports no other code of
 * ours, so that a thread starts quickly and needs little memory.
 */
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { parentPort, workerData } from 'node:worker_threads'

import type { Failure, Statement, WorkerData } from './sqlite-thread.ts'

const { path, schema, commitMs, corruptCode } = workerData as WorkerData

// The thread before this one may still have the lock.
const db = new DatabaseSync(path, { timeout: 60_000 })
const prepared = new Map<string, StatementSync>()
let timer: NodeJS.Timeout | undefined

db.exec(
  'PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA fullfsync = ON',
)
db.exec(`PRAGMA temp_store = MEMORY; BEGIN; ${schema}; COMMIT`)
checkSchema()

/** A schema with a changed bit is often still valid, for example with another default value. */
function checkSchema(): void {
  const fresh = new DatabaseSync(':memory:')
  fresh.exec(schema)
  const query = 'SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY name'
  const [found, expected] = [db, fresh].map((each) => JSON.stringify(each.prepare(query).all()))
  fresh.close()
  if (found !== expected) throw Object.assign(new Error(`${path} has a wrong schema`), { errcode: corruptCode })
}

function fail(error: unknown, isCommit: boolean): void {
  if (db.isTransaction) db.exec('ROLLBACK')
  // Requests that are on their way rest on the changes that are undone now.
  db.exec('PRAGMA query_only = ON')
  const { message, errcode } = error as Failure
  parentPort?.postMessage({ message, errcode, isCommit })
}

function commit(): void {
  clearTimeout(timer)
  timer = undefined
  try {
    if (db.isTransaction) db.exec('COMMIT')
  } catch (error) {
    fail(error, true)
  }
}

function execute([sql, ...parameters]: Statement): string {
  const statement = prepared.get(sql) ?? db.prepare(sql)
  prepared.set(sql, statement)
  // Node.js 22.19 takes `?1` for a name. See findings/node-sqlite-numbered-parameters.sh.
  const byName = sql.includes('?1') && Object.fromEntries(parameters.map((value, at) => [`?${at + 1}`, value]))
  const rows = (byName ? statement.all(byName) : statement.all(...parameters)) as { json: string }[]
  return `[${rows.map(({ json }) => json).join()}]`
}

parentPort?.on('message', (request: readonly Statement[] | null) => {
  if (request === null) {
    commit()
    db.close()
    return parentPort?.close()
  }
  try {
    if (!db.isTransaction) db.exec('BEGIN')
    timer ??= setTimeout(commit, commitMs)
    parentPort?.postMessage(`[${request.map(execute).join()}]`)
  } catch (error) {
    fail(error, false)
  }
})
