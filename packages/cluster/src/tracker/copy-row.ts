/** A row of the table of copies: everything that this peer knows about its copy of one CID. */
import type { CompleteCopy, PinErrorCode, PinMode, PinStatus } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

/** The queues for attempts to fetch one pin. Each has its own slots. See `attempts.ts`. */
export const FETCH_QUEUES = ['found', 'first-search', 'arriving', 'silent'] as const
export type FetchQueue = (typeof FETCH_QUEUES)[number]

/**
 * What has to happen next with a CID.
 *
 * - `new`: pin it, if the node stores it.
 * - `ask`: ask the members whether they have it. First wait while another holder fetches it from a gateway.
 * - `batch`: fetch it from a member, together with other pins.
 * - `found`: fetch it alone, from a member or an origin.
 * - `first-search`, `silent`: search for it everywhere. The first search is brief, and is left out if no outsider can be
 *   asked.
 * - `arriving`: continue to fetch it.
 * - `size`, `large-size`: the copy is complete, but the pinset may lack its size.
 * - `hand-over`: other peers hold the pin now. Unpin it when enough of them have the content.
 * - `unpin`: the pinset does not have it any more.
 */
export const QUEUES = ['new', 'ask', 'batch', ...FETCH_QUEUES, 'size', 'large-size', 'hand-over', 'unpin'] as const
export type Queue = (typeof QUEUES)[number]

/** The queues in which work begins. The pinset decides which of them is right for a CID. */
export type FirstQueue = Extract<Queue, 'new' | 'hand-over' | 'unpin'>

/**
 * Whether this peer can tell that nobody ever had the content. Then the removal of a dead peer costs no copy.
 *
 * - `new`: this peer saw the CID being pinned without an upload, and the pin has been allocated to it since then.
 * - `not-found`: also, all members have said that they lack the first block, and no data has come.
 * - `unknown`: anything else. Another peer may have the content.
 */
export type Search = 'new' | 'not-found' | 'unknown'

/** What has happened to a copy that was complete. See `Copy`. */
export type Damage = 'none' | 'damaged' | 'missing'

/** The `askMs` of a row without a timer of its own. See `sources.ts`. */
export const RESTING_MS = 2 ** 52

/** The columns that a step of the work may change. */
export interface RowFields extends CompleteCopy {
  /** Null: nothing is left to do. */
  readonly queue: Queue | null
  /**
   * When the row is due, on the clock of the table. The lowest value runs first. New work has its time with a minus
   * sign, so the newest runs first.
   */
  readonly dueMs: number
  /** During a search: when to ask the members and origins again, on the same clock, or `RESTING_MS`. */
  readonly askMs: number
  /** During a search: a hash of the origins of the pin. 0: it has none. */
  readonly originsId: number
  /** When the status last changed, in Unix milliseconds. */
  readonly sinceMs: number
  /** The number of failed attempts. */
  readonly attempts: number
  /**
   * How often an attempt was ended early. Each turn is longer than the one before, or a huge pin would never be
   * complete.
   */
  readonly turns: number
  /** The reason for the last failure, for people and for programs. Empty and null: no failure. */
  readonly error: string
  readonly errorCode: PinErrorCode | null
  /** The pin did not fit, so it waits for this much room. */
  readonly neededBytes: number
  /** The IPFS node of a member that has the first block. Empty: none is known. */
  readonly source: string
  /** The size that this member has estimated. Nothing proves it. */
  readonly sourceBytes: number
  /** The size of the whole DAG, if a member has measured it for a quota. */
  readonly measuredBytes: number | null
  readonly search: Search
  /** It stays until the copy is complete again. */
  readonly damage: Damage
  /** The mode of the complete copy. Null: there is none. If `checkedMs` is 0, its details are not known. */
  readonly mode: PinMode | null
}

export interface Row extends RowFields {
  /** 0 if the row is not in the table. */
  readonly id: number
  /** The bytes of the CID in hex. */
  readonly key: string
  readonly cid: CID
  /** Grows whenever the work begins anew. Then the result of a running step does not count. */
  readonly serial: number
  /** When the work last began anew, in Unix milliseconds. */
  readonly changedMs: number
  /** The size in the pinset. 0: it is not known. */
  readonly pinBytes: number
  /** The database computes it from the other columns. */
  readonly status: PinStatus
}

/** The result of a step. Null deletes the row. */
export type RowChange = Partial<RowFields> | null

/** The columns of a row for which no step has run. */
export const EMPTY_ROW: Omit<Row, 'cid' | 'key'> = {
  id: 0,
  serial: 0,
  changedMs: 0,
  pinBytes: 0,
  status: 'pin_queued',
  queue: 'new',
  dueMs: 0,
  askMs: 0,
  originsId: 0,
  sinceMs: 0,
  attempts: 0,
  turns: 0,
  error: '',
  errorCode: null,
  neededBytes: 0,
  source: '',
  sourceBytes: 0,
  measuredBytes: null,
  search: 'unknown',
  damage: 'none',
  mode: null,
  bytes: 0,
  checkedMs: 0,
}

/** Describes a complete copy that the table does not list. Only the IPFS node knows its size and its last check. */
export function finishedRow(cid: CID, key: string, mode: PinMode): Row {
  return { ...EMPTY_ROW, cid, key, status: 'pinned', queue: null, mode }
}

const IS_FETCHING = `takenFrom IN ('batch', ${FETCH_QUEUES.map((queue) => `'${queue}'`).join()})`
export const IS_SEARCHED = `queue IN ('first-search', 'silent')`
export const AWAITS_ORIGINS = `${IS_SEARCHED} AND askMs = ${RESTING_MS} AND originsId <> 0`

/**
 * Rows are stored in the order of their creation, so a batch changes few pages. `takenFrom` names the queue of the step
 * that works on the row now. Triggers keep the table `counts` up to date.
 */
export const SCHEMA = `
  CREATE TABLE IF NOT EXISTS copies (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    cid BLOB NOT NULL UNIQUE,
    serial INTEGER NOT NULL DEFAULT 0,
    changedMs INTEGER NOT NULL,
    queue TEXT,
    takenFrom TEXT,
    dueMs INTEGER NOT NULL,
    askMs INTEGER NOT NULL DEFAULT 0,
    originsId INTEGER NOT NULL DEFAULT 0,
    sinceMs INTEGER NOT NULL,
    attempts INTEGER NOT NULL DEFAULT 0,
    turns INTEGER NOT NULL DEFAULT 0,
    error TEXT NOT NULL DEFAULT '',
    errorCode TEXT,
    neededBytes INTEGER NOT NULL DEFAULT 0,
    pinBytes REAL NOT NULL,
    source TEXT NOT NULL DEFAULT '',
    sourceBytes REAL NOT NULL DEFAULT 0,
    measuredBytes REAL,
    search TEXT NOT NULL,
    damage TEXT NOT NULL,
    mode TEXT,
    bytes REAL NOT NULL DEFAULT 0,
    checkedMs INTEGER NOT NULL DEFAULT 0,
    status TEXT AS (CASE
      WHEN queue IS NULL OR queue IN ('size', 'large-size') THEN 'pinned'
      WHEN queue IN ('hand-over', 'unpin')
        THEN iif(errorCode NOT NULL, 'unpin_error', iif(takenFrom = 'unpin', 'unpinning', 'unpin_queued'))
      WHEN errorCode NOT NULL OR damage <> 'none' THEN 'pin_error'
      ELSE iif(${IS_FETCHING}, 'pinning', 'pin_queued')
    END) STORED
  );
  CREATE INDEX IF NOT EXISTS waiting ON copies (queue, dueMs) WHERE queue NOT NULL AND takenFrom IS NULL;
  CREATE INDEX IF NOT EXISTS taken ON copies (id) WHERE takenFrom NOT NULL;
  CREATE INDEX IF NOT EXISTS searched ON copies (askMs) WHERE ${IS_SEARCHED};
  CREATE INDEX IF NOT EXISTS byOrigins ON copies (originsId) WHERE ${AWAITS_ORIGINS};
  CREATE INDEX IF NOT EXISTS unfinished ON copies (status, cid) WHERE status <> 'pinned';
  CREATE TABLE IF NOT EXISTS counts (
    status TEXT, damage TEXT, rows INTEGER NOT NULL, pinBytes REAL NOT NULL, PRIMARY KEY (status, damage)
  ) WITHOUT ROWID;
  CREATE TRIGGER IF NOT EXISTS inserted AFTER INSERT ON copies BEGIN ${count('new', 1)} END;
  CREATE TRIGGER IF NOT EXISTS deleted AFTER DELETE ON copies BEGIN ${count('old', -1)} END;
  CREATE TRIGGER IF NOT EXISTS updated AFTER UPDATE ON copies
    WHEN old.status <> new.status OR old.damage <> new.damage OR old.pinBytes <> new.pinBytes
    BEGIN ${count('old', -1)} ${count('new', 1)} END;
  CREATE TABLE IF NOT EXISTS cursor (
    id INTEGER PRIMARY KEY, revision INTEGER NOT NULL, clockMs INTEGER NOT NULL, notes TEXT NOT NULL
  );
  INSERT OR IGNORE INTO cursor VALUES (1, 0, 1, '{}')`

function count(row: 'old' | 'new', by: number): string {
  return `INSERT INTO counts VALUES (${row}.status, ${row}.damage, ${by}, ${by} * ${row}.pinBytes)
    ON CONFLICT DO UPDATE SET rows = rows + excluded.rows, pinBytes = pinBytes + excluded.pinBytes;`
}
