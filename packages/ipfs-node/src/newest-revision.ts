/**
 * Notices that the peer has gone back in time, because somebody has put back an old copy of its databases.
 *
 * The node remembers the newest revision at which it has removed a pin or published one. If the log of a starting peer
 * ends earlier, the log cannot tell these changes. Then the peer has to compare everything.
 */
import type { Database } from './blockstore/database.ts'

/** Remembers the revision at which a pin was removed or became public. Call this in the same transaction. */
export function noteRevision(db: Database, revision = 0): void {
  db.run('UPDATE pinChanges SET revision = ? WHERE revision < ?', revision, revision)
}

/** Makes the peer compare everything if its log, which ended at `lastIndex` at its start, lacks a noted revision. */
export function checkPeerStart(db: Database, lastIndex: number): void {
  if (db.get('SELECT 1 FROM pinChanges WHERE revision > ?', lastIndex) === undefined) return

  db.transaction(() => {
    db.run('UPDATE pinChanges SET indexId = hex(randomblob(16)), revision = 0')
    db.run('DELETE FROM rootsPosition')
  })
}
