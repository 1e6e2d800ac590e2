/** A client of Kubo's RPC API that shares no code with Pinset. */
export interface FormFile {
  readonly path: string
  /** Missing for a directory. */
  readonly content?: Uint8Array | string
}

interface CallInit {
  readonly files?: readonly FormFile[]
}

export class KuboClient {
  readonly #url: string
  readonly #headers: Record<string, string>

  constructor(url: string, token?: string) {
    this.#url = url
    this.#headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
  }

  async request(call: string, { files }: CallInit = {}): Promise<Response> {
    const body = new FormData()
    for (const { path, content } of files ?? []) {
      const type = content === undefined ? 'application/x-directory' : 'application/octet-stream'
      body.append('file', new Blob([(content ?? '') as string], { type }), encodeURIComponent(path))
    }
    return await fetch(`${this.#url}/api/v0/${call}`, {
      method: 'POST',
      headers: this.#headers,
      ...(files && { body }),
    })
  }

  /** @throws with the message of the server. */
  async bytes(call: string, init?: CallInit): Promise<Buffer> {
    const response = await this.request(call, init)
    const bytes = Buffer.from(await response.arrayBuffer())
    if (!response.ok) throw new Error(bytes.toString())
    return bytes
  }

  async lines<Value = Record<string, unknown>>(call: string, init?: CallInit): Promise<Value[]> {
    const lines = String(await this.bytes(call, init)).split('\n')
    return lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Value)
  }

  /** The last line. */
  async one<Value = Record<string, unknown>>(call: string, init?: CallInit): Promise<Value> {
    return (await this.lines<Value>(call, init)).at(-1) as Value
  }

  /**
   * Adds one file.
   *
   * @returns its CID.
   */
  async add(content: Uint8Array | string, query = 'cid-version=1'): Promise<string> {
    return (await this.one<{ Hash: string }>(`add?${query}`, { files: [{ path: 'file', content }] })).Hash
  }
}
