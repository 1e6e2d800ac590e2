/** Adds files and folders to the cluster, one after the other. */
import { type AddedRoot, createClient } from '@pinset/client'
import { numberText } from '@pinset/model'
import { type ReadonlySignal, signal } from '@preact/signals'

import type { Chosen, ChosenFile } from './chosen-files.ts'
import type { Session } from './session.ts'
import { reasonOf } from './text.ts'

export interface Upload {
  readonly id: number
  readonly name: string
  readonly totalBytes: number
  readonly sentBytes: number
  /** `storing`: everything was sent, and the peer writes it to its disk. */
  readonly state: 'waiting' | 'sending' | 'storing' | 'failed'
  /** Why it has failed. */
  readonly error: string
}

interface Job {
  readonly chosen: Chosen
  /** The browser cannot read these. */
  readonly missing: Set<ChosenFile>
  readonly controller: AbortController
}

export class Uploads {
  readonly #session: Session
  readonly #all = signal<readonly Upload[]>([])
  readonly #jobs = new Map<number, Job>()
  readonly #onAdded: (name: string, root: AddedRoot) => void
  #isRunning = false
  #nextId = 0

  constructor(session: Session, onAdded: (name: string, root: AddedRoot) => void) {
    this.#session = session
    this.#onAdded = onAdded
  }

  /** Without the finished ones. */
  get all(): ReadonlySignal<readonly Upload[]> {
    return this.#all
  }

  add(chosen: readonly Chosen[]): void {
    for (const each of chosen) {
      this.#nextId += 1
      const totalBytes = each.files.reduce((sum, { file }) => sum + (file instanceof File ? file.size : 0), 0)
      const upload: Upload = {
        id: this.#nextId,
        name: each.name,
        totalBytes,
        sentBytes: 0,
        state: 'waiting',
        error: '',
      }
      const missing = new Set(each.files.filter(({ file }) => file === 'unreadable'))
      this.#jobs.set(upload.id, { chosen: each, missing, controller: new AbortController() })
      this.#all.value = [...this.#all.value, upload]
    }
    void this.#run()
  }

  repeat(id: number): void {
    const job = this.#jobs.get(id)
    if (job === undefined) return
    this.cancel(id)
    this.add([job.chosen])
  }

  cancel(id: number): void {
    this.#jobs.get(id)?.controller.abort()
    this.#forget(id)
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    for (;;) {
      const next = this.#all.value.find(({ state }) => state === 'waiting')
      const job = next === undefined ? undefined : this.#jobs.get(next.id)
      if (next === undefined || job === undefined) break
      const { chosen, missing, controller } = job
      if (missing.size === chosen.files.length) {
        this.#change(next.id, { state: 'failed', error: missingText(missing) })
        continue
      }
      try {
        const root = await this.#send(next, job)
        if (missing.size > 0) {
          const error = missingText(missing, `Everything else is in a partial version of “${next.name}”. `)
          this.#change(next.id, { state: 'failed', error })
        } else {
          this.#forget(next.id)
          this.#onAdded(next.name, root)
        }
      } catch (error) {
        // An upload fails without a reason if the browser cannot read a file, or if a file has changed since the person chose it. Then send the others.
        const unreadable = await unreadableOf(chosen.files.filter((file) => !missing.has(file)))
        if (controller.signal.aborted) continue
        for (const file of unreadable) missing.add(file)
        this.#change(
          next.id,
          unreadable.length > 0 ? { state: 'waiting' } : { state: 'failed', error: reasonOf(error) },
        )
      }
    }
    this.#isRunning = false
  }

  async #send({ id, name, totalBytes }: Upload, { chosen, missing, controller }: Job): Promise<AddedRoot> {
    this.#change(id, { state: 'sending' })
    const onProgress = (sentBytes: number): void =>
      this.#change(id, {
        sentBytes: Math.min(sentBytes, totalBytes),
        state: sentBytes < totalBytes ? 'sending' : 'storing',
      })
    const { client } = this.#session
    const uploader = createClient({ url: client.url, fetch: fetchWithProgress(this.#session, onProgress) })
    const entries = chosen.files
      .filter((file) => !missing.has(file))
      .map(({ path, file }) =>
        file instanceof File ? { path, content: file, attributes: { mtimeMs: file.lastModified } } : { path },
      )
    const { signal } = controller
    const options = { pin: { name, isPartial: missing.size > 0 }, preserveMtime: true, signal }
    let root: AddedRoot | undefined
    for await (const entry of uploader.add(entries, options)) if (entry.requestId !== undefined) root = entry
    if (root === undefined) throw new Error('the response of the peer ended early; try again')
    return root
  }

  #change(id: number, change: Partial<Upload>): void {
    this.#all.value = this.#all.value.map((upload) => (upload.id === id ? { ...upload, ...change } : upload))
  }

  #forget(id: number): void {
    this.#jobs.delete(id)
    this.#all.value = this.#all.value.filter((upload) => upload.id !== id)
  }
}

/** Takes up to some milliseconds for each file. */
async function unreadableOf(files: readonly ChosenFile[]): Promise<readonly ChosenFile[]> {
  const found = []
  for (const each of files) {
    if (!(each.file instanceof File)) continue
    const read = each.file.slice(0, 1).arrayBuffer()
    if (!(await read.then(Boolean, () => false))) found.push(each)
  }
  return found
}

function missingText(missing: ReadonlySet<ChosenFile>, added = ''): string {
  const [first] = missing
  const others = missing.size === 1 ? '' : ` and ${numberText(missing.size - 1)} more`
  return `Cannot read ${first?.path}${others}. ${added}Check this, then add everything again.`
}

/** A `fetch` that reports how many bytes of the body were sent. Only `XMLHttpRequest` knows this. */
function fetchWithProgress(session: Session, onProgress: (sentBytes: number) => void): typeof fetch {
  return async (input, init = {}) => {
    return await new Promise<Response>((resolve, reject) => {
      const request = new XMLHttpRequest()
      request.open(init.method ?? 'GET', input instanceof Request ? input.url : input)
      const headers = { ...(init.headers as Record<string, string>), ...session.authorization() }
      for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value)
      request.upload.addEventListener('progress', ({ loaded }) => onProgress(loaded))
      request.addEventListener('error', () => reject(new TypeError('the connection was lost')))
      request.addEventListener('abort', () => reject(new DOMException('the upload was cancelled', 'AbortError')))
      request.addEventListener('load', () => {
        session.responded(request.status)
        const error = request.getResponseHeader('x-pinset-error')
        resolve(
          new Response(request.status === 204 ? null : request.responseText, {
            status: request.status,
            statusText: request.statusText,
            headers: error === null ? {} : { 'x-pinset-error': error },
          }),
        )
      })
      init.signal?.addEventListener('abort', () => request.abort())
      request.send(init.body as Blob)
    })
  }
}
