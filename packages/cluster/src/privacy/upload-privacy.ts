import type { AbortOptions, ImportOptions } from '@pinset/interface'
import { waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { AnnouncedRequest, UploadAnnouncer } from './upload-announcer.ts'

/** How long the response to a refused upload waits for the cluster. */
const LATE_MS = 1_000

/** Keeps the announcement of one request in place, unless pins cover its blocks. */
export class UploadPrivacy {
  readonly #announcer: UploadAnnouncer
  readonly #options: ImportOptions
  #request: AnnouncedRequest | undefined

  constructor(announcer: UploadAnnouncer, options: ImportOptions) {
    this.#announcer = announcer
    this.#options = options
  }

  /** Resolves when the log has the announcement. Throws the errors of `UploadAnnouncer.announce`. */
  async announce(options: AbortOptions = this.#options): Promise<void> {
    this.#request ??= await this.#announcer.announce(options)
  }

  /** Like `announce`, but also waits until the members know of the announcement. */
  async announceToAll(options?: AbortOptions): Promise<void> {
    await this.announce(options)
    await this.untilMembersKnow()
  }

  async untilMembersKnow(): Promise<void> {
    await this.#request?.untilMembersKnow()
  }

  /** @returns whether pins cover the upload. Never rejects. */
  async endWithRoots(
    roots: readonly CID[],
    { rootsLinkToAll }: { readonly rootsLinkToAll: boolean },
  ): Promise<boolean> {
    const { noPin, uploadId } = this.#options
    // The client pins these roots later, and then ends the upload.
    if (noPin === true && uploadId !== undefined && rootsLinkToAll) {
      this.#request?.joinUpload(uploadId)
      return false
    }

    if (rootsLinkToAll && (await this.#announcer.arePinned(roots))) {
      this.#release()
      return true
    }

    // A request without blocks has no announcement yet. The announcement of its stored blocks may expire soon.
    await waitBriefly(this.announceToAll({}), LATE_MS).catch(() => {})
    return false
  }

  /**
   * A CAR file with blocks is a part of an upload. An empty file ends the upload.
   *
   * @returns whether the upload has ended.
   */
  endWithoutRoots(): boolean {
    const { uploadId } = this.#options
    const request = this.#request
    if (request === undefined) this.#release()
    else if (uploadId !== undefined) request.joinUpload(uploadId)
    return request === undefined
  }

  #release(): void {
    const { uploadId } = this.#options
    this.#request?.release()
    this.#request = undefined
    if (uploadId !== undefined) this.#announcer.endUpload(uploadId)
  }
}
