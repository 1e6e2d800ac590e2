/** The options of a pin write, grouped by who sets them. */
import type { WriteOptions } from '../options.ts'
import type { Visibility } from '../visibility.ts'
import type { NameConditions } from './name.ts'
import type { PinRequest } from './pin-request.ts'
import type { ContentLocation } from './shard.ts'

/** The options that come from the call of a client. */
export interface PinWriteOptions extends WriteOptions {
  /**
   * Add a new request, even if the owner already has one with this name and CID. `createdMs` is then a lower limit for
   * the time of the new request.
   */
  readonly isNew?: boolean | undefined
  /**
   * The request as the client sent it, before missing options were filled in from the pinset. A retry with the same
   * `idempotencyKey` is compared with this request, because the pinset may give other options by then.
   */
  readonly original?: (PinRequest & Pick<WriteOptions, 'ifModifiedIndex'>) | undefined
}

/** The rights of the writer. The API takes them from the token, and a feature sets its own. */
export interface WriterRights {
  /** The writer is a feature of the cluster, so it may add requests of a reserved owner. */
  readonly isFeature?: boolean | undefined
  /**
   * The writer has the scope `add`. The write must not change the retention or the visibility of existing pins and
   * names. It makes new content public only if `defaultVisibility` is `public`.
   */
  readonly onlyAdds?: boolean | undefined
  /** See `User.visibility`. It never publishes a private pin of the owner. */
  readonly defaultVisibility?: Visibility | undefined
}

/** What the peer knows about content that it has received. */
export interface UploadFacts extends ContentLocation {
  /** The content was just uploaded to this peer, which may have the only copy. The write always counts as a change. */
  readonly isUpload?: boolean
  /** The known paths of the root, for the check for files such as `.env`. They are not stored. */
  readonly paths?: readonly string[] | undefined
}

/** The options that the log stores with a request. */
export interface LogPinOptions extends PinWriteOptions, NameConditions, Omit<UploadFacts, 'paths'> {
  /** The caller retries after a conflict. So a conflict is not stored as the result for `idempotencyKey`. */
  readonly retriesOnConflict?: boolean | undefined
}

/**
 * The options of a write through the visibility gate. The gate decides by `UploadFacts` and `WriterRights`, and passes
 * `LogPinOptions` on to the log.
 */
export type GateOptions = LogPinOptions & UploadFacts & WriterRights
