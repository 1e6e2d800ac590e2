/** One case of each rule with real processes. `test/integration` has their variants. */
import { randomBytes } from 'node:crypto'
import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { pinset, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'
import { isWindows } from '../support/tools.ts'

let cluster: SpawnedCluster
let peer: SpawnedPeer

beforeAll(async () => {
  cluster = await SpawnedCluster.of(1)
  peer = cluster.peer(1)
})
afterAll(() => cluster[Symbol.asyncDispose]())

/** Adds a private folder with the file `f`, and returns its CID. */
async function add(name: string, content: string | Uint8Array = name): Promise<string> {
  const folder = join(cluster.directory, name)
  mkdirSync(folder)
  writeFileSync(join(folder, 'f'), content)
  return (await peer.must('add', '-Q', '--keep=1', folder)).trim()
}

describe('private content', () => {
  it('is not imported from the IPFS proxy', async () => {
    await add('diary')
    await using other = await SpawnedCluster.of(1)
    const source = [`${peer.runFile.ipfsProxy}`, '--token-file', join(peer.directory, 'local.token')]

    expect((await other.peer(1).cli('state', 'import', ...source)).stderr).toContain('port 9094')
    expect(await other.peer(1).must('pin', 'ls')).toBe('')
  })

  it('is not published by a token that only adds', async () => {
    const cid = await add('bills')
    const token = await peer.must('users', 'add', 'nightly', '--scope=add', '--owner=local')
    const env = { PINSET_API: peer.runFile.api, PINSET_TOKEN: token.trim() }

    expect((await pinset(['pin', 'add', '--public', `/ipfs/${cid}/f`], { env })).stderr).toContain('can only add')
  })

  it('is not published if the key cannot be saved', async () => {
    const cid = await add('draft')
    const { stderr } = await peer.cli('publish', 'draft', '--ipns', '--export-key', join(cluster.directory, 'no/key'))

    expect(stderr).toContain('cannot save the key')
    expect((await fetch(`${peer.runFile.gateway}/ipfs/${cid}/f`)).status).toBe(404)
  })
})

describe.skipIf(isWindows)('a file that has moved and left a link', () => {
  it('stays in its name', async () => {
    const weights = randomBytes(600_000).toString('hex')
    await add('model', weights)
    const folder = join(cluster.directory, 'model')
    renameSync(join(folder, 'f'), join(cluster.directory, 'blob'))
    symlinkSync('../blob', join(folder, 'f'))

    expect((await peer.cli('add', folder)).stderr).toMatch(/f -> \.\.\/blob.*was not added/su)
    await peer.must('add', folder, '--dereference-symlinks')
    expect(await peer.must('cat', 'model/f')).toBe(weights)
  })
})
