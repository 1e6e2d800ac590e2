/** A real peer with all its APIs, and a user for each scope. `ci` adds for alice. */
import { createClient } from '@pinset/client'
import { type NewUser, silentLogger } from '@pinset/interface'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { vi } from 'vitest'

import { lines, multipart, type RawRequest, type RawResponse, send } from '../../api/test/api-fixture.ts'
import { initPeer, startPeer } from '../src/index.ts'

const USERS = {
  alice: { scope: 'pin' },
  bob: { scope: 'pin' },
  ci: { scope: 'add', owner: 'alice' },
  reader: { scope: 'read' },
  root: { scope: 'admin' },
} satisfies Record<string, Pick<NewUser, 'scope' | 'owner'>>

export type UserName = keyof typeof USERS
export type ApiName = 'api' | 'ipfsProxy' | 'pinningService'

/** @param ipfs - settings of the IPFS node. `settings` are those of the APIs. */
export async function startOwnersPeer(ipfs: object = {}, { logger = silentLogger, settings = {} } = {}) {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-owners-'))
  const address = '127.0.0.1:0'
  await initPeer({ directory, listen: ['/ip4/127.0.0.1/tcp/0'], api: address })
  const path = join(directory, 'config.json')
  const config = JSON.parse(await readFile(path, 'utf8')) as { readonly api: object; readonly ipfs: object }
  const api = { ...config.api, ipfsProxy: address, pinningService: address, requireLogin: true, ...settings }
  await writeFile(path, JSON.stringify({ ...config, api, ipfs: { ...config.ipfs, routing: [], ...ipfs } }))
  const peer = await startPeer({ directory, logger })
  const { cluster } = peer
  await cluster.ready()
  await vi.waitUntil(async () => (await cluster.id()).ipfs !== null, { timeout: 120_000 })
  const urls = JSON.parse(await readFile(join(directory, 'run.json'), 'utf8')) as Record<ApiName | 'gateway', string>
  const tokens = {} as Record<UserName, string>
  for (const [name, user] of Object.entries(USERS)) {
    tokens[name as UserName] = (await cluster.users.add({ ...user, name, expireAtMs: null })).token
  }

  /** @param line - a method and a path. */
  const ask = (user: UserName, line: string, request: RawRequest & { api?: ApiName } = {}): Promise<RawResponse> => {
    const [method = '', path = ''] = line.split(' ')
    const url = urls[request.api ?? (path.startsWith('/api/v0/') ? 'ipfsProxy' : 'api')]
    const headers = { ...request.headers, authorization: `Bearer ${tokens[user]}` }
    return send(`${url}${path}`, { ...request, method, headers })
  }
  /**
   * Uploads a folder.
   *
   * @returns the CID of each entry, by its path. The folder has the empty path.
   */
  const add = async (user: UserName, query: string, files: Record<string, string>): Promise<Record<string, string>> => {
    const parts = multipart(Object.entries(files).map(([path, content]) => ({ path, content })))
    const response = await ask(user, `POST /add?wrap-with-directory=true&cid-version=1&${query}`, parts)
    const entries = lines(response) as { readonly name: string; readonly cid: string }[]
    if (entries.at(-1)?.name !== '') {
      throw new Error(`the upload has failed: ${response.text} ${response.trailers['x-stream-error']}`)
    }
    return Object.fromEntries(entries.map(({ name, cid }) => [name, cid]))
  }
  const stop = async (): Promise<void> => {
    await peer.stop()
    await rm(directory, { recursive: true })
  }
  const admin = createClient({ url: urls.api, token: tokens.root })
  return { directory, cluster, admin, urls, tokens, ask, add, stop }
}
