/** How a package above this one adds replicated tables. "Add a feature" in ARCHITECTURE.md has an example. */
import {
  type AbortOptions,
  type ChangeOutcome,
  type Committed,
  type OwnedName,
  type RefusedOutcome,
} from '@pinset/interface'
import type { MessageCodec } from '@pinset/protocol'
import {
  type ApplyContext,
  type PrepareContext,
  type RangeOptions,
  type RangePage,
  type Rows,
  type Table,
  UpgradeRequiredError,
} from '@pinset/replica'
import type { CID } from 'multiformats/cid'

import type { ExtensionRequest, Rename, SizedRequest } from '../codec/pin-codec.ts'

/** Some tables, and the command that changes them. The rules of `StateMachine` hold for all its functions. */
export interface Extension<Command = unknown> {
  /** Up to 32 small letters, digits and hyphens. It is in the log, so it can never change. */
  readonly name: string
  readonly tables: readonly Table<unknown>[]
  /** Those of `tables` whose rows refer to a name. A rename changes these rows too. They need `inMemory`. */
  readonly namedTables?: readonly Table<OwnedName>[]
  /** From `createCodec`, so that `npm run formats` knows which version a command needs. */
  readonly codec: MessageCodec<Command>
  /** Turns off the checks for mistakes in `apply`. See `StateMachine.unchecked`. */
  readonly unchecked?: boolean
  /** Changes the rows, on every peer. It must use only its arguments, and is called twice to check that. */
  apply(command: Command, context: ApplyContext): ChangeOutcome
  /**
   * Runs on every peer after each command that has removed pin requests, and may change the rows of this extension.
   * Nothing checks this function for mistakes.
   */
  onRemove?(requests: readonly SizedRequest[], context: ApplyContext): void
  /** Runs on the leader, before the log. Throw to refuse the command. */
  check?(command: Command, context: Pick<PrepareContext, 'all' | 'timeMs' | 'membership'>): undefined
  /** Runs on the leader for each pin. True: the pinset accepts no new request for this CID. */
  denies?(cid: CID, context: PrepareContext): boolean
  /**
   * Returns a key if this command may take access away, such as the name of a removed user. After a restart,
   * `UnappliedEntries.mayChange` reports the key until the command is applied or dropped.
   */
  restricts?(command: Command): string | undefined
}

/** What the code of an extension uses of a running pinset. */
export interface ExtensionHost {
  /**
   * The applied rows of a table with `inMemory`. Needs no quorum. Never change these values. A change of a row replaces
   * the map.
   */
  all<Value>(table: Table<Value>): ReadonlyMap<string, Value>
  /** One page of the rows of any table. See `Replica.range`. */
  range<Value>(table: Table<Value>, options?: RangeOptions): Promise<RangePage<Value>>
  /** Records a command, and resolves when it is applied on this peer. Throws the same errors as `logPin`. */
  logChange<Command>(
    extension: Extension<Command>,
    command: NoInfer<Command>,
    options?: AbortOptions,
  ): Promise<Committed<ChangeOutcome>>
}

interface ExtensionCommand {
  readonly extension: Extension
  readonly command: unknown
}

/** A command is needed several times on its way through the log, and may be large. */
const decoded = new WeakMap<ExtensionRequest, unknown>()

/** @throws {InvalidRequestError} when the codec refuses the command. */
export function toExtensionRequest<Command>(
  { name, codec }: Extension<Command>,
  command: NoInfer<Command>,
): ExtensionRequest {
  return { kind: 'extension', name, bytes: codec.encode(command) }
}

/**
 * Finds the extension of a request, and decodes its command.
 *
 * @throws {UpgradeRequiredError} when the extension is missing. So a peer stops at such a command, and never skips it.
 * @throws {CorruptError} when the bytes are no command of the extension.
 */
export function readExtensionRequest(extensions: readonly Extension[], request: ExtensionRequest): ExtensionCommand {
  const extension = extensions.find(({ name }) => name === request.name)
  if (extension === undefined) {
    throw new UpgradeRequiredError(`this program lacks the extension "${request.name}"; run one that has it`)
  }

  if (!decoded.has(request)) decoded.set(request, extension.codec.decode(request.bytes))
  return { extension, command: decoded.get(request) }
}

/** The rows of `namedTables` that refer to this name. */
export function findReferences(
  extensions: readonly Extension[],
  host: Pick<ExtensionHost, 'all'>,
  { owner, name }: OwnedName,
): Rename['references'] {
  return listNamedTables(extensions).flatMap((table) =>
    [...host.all(table)]
      .filter(([, row]) => row.owner === owner && row.name === name)
      .map(([key]) => ({ table: table.name, key })),
  )
}

/** Gives the new name to the references that still have the old one. */
export function renameReferences(extensions: readonly Extension[], rows: Rows, rename: Rename): void {
  for (const table of listNamedTables(extensions)) {
    for (const { key } of rename.references.filter((reference) => reference.table === table.name)) {
      const row = rows.get(table, key)
      if (row?.owner === rename.owner && row.name === rename.name) rows.set(table, key, { ...row, name: rename.to })
    }
  }
}

function listNamedTables(extensions: readonly Extension[]): readonly Table<OwnedName>[] {
  return extensions.flatMap(({ namedTables = [] }) => namedTables)
}

/** The outcome of a command that its extension has refused. */
export function refused(reason: string): RefusedOutcome {
  return { kind: 'refused', code: 'extension', reason }
}
