/** Adds files and folders to the cluster, one after the other. */
import { type AddedRoot, createClient, type Fetch, SecretFilesError } from '@pinset/client'
import { UNKNOWN_SOURCE } from '@pinset/interface'
import { numberText, sumBy } from '@pinset/model'
import { signal } from '@preact/signals'

import type { Chosen, ChosenFile } from './chosen-files.ts'
import { client, session } from './session.ts'
import { readable, reasonOf } from './text.ts'

export interface Upload {
  readonly id: number
  readonly chosen: Chosen
  readonly totalBytes: number
  readonly state: UploadState
  /** The person wants it as the next version of its name. */
  readonly isConfirmed: boolean
  /** The browser cannot read these. */
  readonly missing: Set<ChosenFile>
  readonly controller: AbortController
}

type UploadState =
  | { readonly kind: 'waiting' }
  | { readonly kind: 'sending'; readonly sentBytes: number }
  /** Everything was sent, and the peer writes it to its disk. */
  | { readonly kind: 'storing' }
  | { readonly kind: 'failed'; readonly reason: string; readonly obstacle: Obstacle['kind'] | undefined }

/** A failure because of the name. The person can choose another name. */
export interface Obstacle {
  readonly kind: 'public' | 'source' | 'secrets'
  readonly text: string
}

export class Uploads {
  /** Without the finished ones. */
  readonly all = signal<readonly Upload[]>([])
  readonly #onAdded: (name: string, root: AddedRoot) => void
  #isRunning = false
  #lastId = 0

  constructor(onAdded: (name: string, root: AddedRoot) => void) {
    this.#onAdded = onAdded
  }

  get isBusy(): boolean {
    return this.all.value.some(({ state }) => state.kind !== 'failed')
  }

  add(all: readonly Chosen[], { isConfirmed = false } = {}): void {
    const added = all.map((chosen, at): Upload => ({
      id: this.#lastId + 1 + at,
      chosen,
      totalBytes: sumBy(chosen.files, ({ file }) => (file instanceof File ? file.size : 0)),
      state: { kind: 'waiting' },
      isConfirmed,
      missing: new Set(chosen.files.filter(({ file }) => file === 'unreadable')),
      controller: new AbortController(),
    }))

    this.#lastId += added.length
    this.all.value = [...this.all.value, ...added]
    void this.#run()
  }

  repeat(upload: Upload, { name = upload.chosen.name, isConfirmed = false } = {}): void {
    if (!this.all.value.includes(upload)) return
    this.remove(upload)
    this.add([{ ...upload.chosen, name }], { isConfirmed })
  }

  /** Also cancels an upload that runs. */
  remove({ id, controller }: Upload): void {
    controller.abort()
    this.all.value = this.all.value.filter((upload) => upload.id !== id)
  }

  clear(): void {
    for (const upload of this.all.value) this.remove(upload)
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true

    const findNext = (): Upload | undefined => this.all.value.find(({ state }) => state.kind === 'waiting')
    for (let next = findNext(); next !== undefined; next = findNext()) await this.#attempt(next)
    this.#isRunning = false
  }

  async #attempt(upload: Upload): Promise<void> {
    const { id, chosen, missing, controller } = upload
    const fail = (reason: string, obstacle?: Obstacle['kind']): void =>
      this.#setState(id, { kind: 'failed', reason, obstacle })
    if (missing.size === chosen.files.length) return fail(missingText(missing))

    const files = chosen.files.filter((file) => !missing.has(file))
    try {
      const obstacle = upload.isConfirmed ? undefined : await findObstacle(chosen.name, controller.signal)
      if (obstacle !== undefined) return fail(obstacle.text, obstacle.kind)

      const root = await this.#send(upload, files)
      if (missing.size > 0) {
        return fail(missingText(missing, `Everything else is in a partial version of “${chosen.name}”. `))
      }

      this.remove(upload)
      this.#onAdded(chosen.name, root)
    } catch (error) {
      if (error instanceof SecretFilesError) {
        return fail(`${reasonOf(error)} Take such files out of the folder, and add it again.`, 'secrets')
      }

      // An upload fails without a reason if the browser cannot read a file, or if a file has changed since the person
      // chose it. Then send the others.
      const unreadable = await unreadableOf(files)
      if (controller.signal.aborted) return
      if (unreadable.length === 0) return fail(reasonOf(error))

      for (const file of unreadable) missing.add(file)
      this.#setState(id, { kind: 'waiting' })
    }
  }

  async #send(upload: Upload, files: readonly ChosenFile[]): Promise<AddedRoot> {
    const { id, chosen, totalBytes, missing, controller } = upload
    this.#setState(id, { kind: 'sending', sentBytes: 0 })
    const onProgress = (sentBytes: number): void =>
      this.#setState(id, sentBytes < totalBytes ? { kind: 'sending', sentBytes } : { kind: 'storing' })
    const uploader = createClient({ url: client.url, fetch: fetchWithProgress(onProgress) })

    const entries = files.map(({ path, file }) =>
      file instanceof File ? { path, content: file, attributes: { mtimeMs: file.lastModified } } : { path },
    )
    const { signal } = controller
    const options = { pin: { name: chosen.name, isPartial: missing.size > 0 }, preserveMtime: true, signal }

    let root: AddedRoot | undefined
    for await (const entry of uploader.add(entries, options)) {
      if (entry.requestId !== undefined) root = entry
    }
    if (root === undefined) throw new Error('the response of the peer ended early; try again')
    return root
  }

  #setState(id: number, state: UploadState): void {
    this.all.value = this.all.value.map((upload) => (upload.id === id ? { ...upload, state } : upload))
  }
}

/** A browser does not tell where a folder is. So only the person knows whether it belongs to an existing name. */
async function findObstacle(name: string, signal: AbortSignal): Promise<Obstacle | undefined> {
  const { owner } = await client.me({ signal })
  const [newest] = await Array.fromAsync(
    client.requests({ name, owner, limit: 1, consistency: 'linearizable', signal }),
  )

  if (newest?.nameVisibility === 'public') {
    return {
      kind: 'public',
      text: 'This name is public. Everybody could read these files, and they would replace its site.',
    }
  }
  if (newest === undefined || newest.source === UNKNOWN_SOURCE) return undefined
  return { kind: 'source', text: `This name comes from ${readable(newest.source)}. Is this its next version?` }
}

/** Takes up to some milliseconds for each file. */
async function unreadableOf(files: readonly ChosenFile[]): Promise<readonly ChosenFile[]> {
  const found = []
  for (const each of files) {
    if (!(each.file instanceof File)) continue

    try {
      // Read a file of the size 0 whole: reading a slice of it succeeds even if the file is unreadable.
      await (each.file.size === 0 ? each.file : each.file.slice(0, 1)).arrayBuffer()
    } catch {
      found.push(each)
    }
  }
  return found
}

function missingText(missing: ReadonlySet<ChosenFile>, added = ''): string {
  const [first] = missing
  const others = missing.size === 1 ? '' : ` and ${numberText(missing.size - 1)} more`
  return `Cannot read ${first?.path}${others}. ${added}Check this, then add everything again.`
}

/** A `fetch` that reports how many bytes of the body were sent. Only `XMLHttpRequest` knows this. */
function fetchWithProgress(onProgress: (sentBytes: number) => void): Fetch {
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const request = new XMLHttpRequest()
      request.open(method, url)
      for (const [name, value] of Object.entries({ ...headers, ...session.authorization() })) {
        request.setRequestHeader(name, value)
      }

      request.upload.addEventListener('progress', ({ loaded }) => onProgress(loaded))
      request.addEventListener('error', () => reject(new TypeError('the connection was lost')))
      request.addEventListener('abort', () => reject(new DOMException('the upload was cancelled', 'AbortError')))
      request.addEventListener('load', () => {
        const { status, statusText, responseText } = request
        session.responded(status)
        const error = request.getResponseHeader('x-pinset-error')
        const init = { status, statusText, headers: error === null ? {} : { 'x-pinset-error': error } }
        resolve(new Response(status === 204 ? null : responseText, init))
      })

      signal?.addEventListener('abort', () => request.abort())
      request.send(body as Blob)
    })
}
