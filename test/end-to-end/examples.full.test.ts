/** Runs the programs in `examples` with the built packages. */
import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'

import { REPOSITORY } from '../support/processes/pages.ts'
import { SpawnedCluster } from '../support/processes/spawned-cluster.ts'

const EXAMPLES = join(REPOSITORY, 'examples')
/** The CID that `ipfs add` prints for these bytes. */
const ADDED = 'added QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN hello.txt\n'

/** Resolves when the example has ended by itself, with exit code 0. */
async function run(name: string, cwd = REPOSITORY, variables: Record<string, string> = {}): Promise<string> {
  const options = { cwd, env: { ...process.env, ...variables }, timeout: 120_000 }
  return (await promisify(execFile)(process.execPath, [join(EXAMPLES, name)], options)).stdout
}

describe('examples', () => {
  it('each example has a test here, or in test/end-to-end/installation/library.full.test.ts', () => {
    const files = readdirSync(EXAMPLES).filter((name) => name.endsWith('.ts'))
    expect(files.toSorted()).toEqual(['client.ts', 'consensus.ts', 'embed-peer.ts', 'key-value.ts'])
  })

  it('client.ts adds, reads and unpins a file', async () => {
    await using cluster = new SpawnedCluster()
    const peer = await cluster.add()
    expect(await run('client.ts', cluster.directory, { PINSET_API: peer.runFile.api })).toBe(
      `${ADDED}pinned greeting\ncontent: "hello\\n"\nunpinned\n`,
    )
  })

  it('embed-peer.ts adds a file, and can run again', async () => {
    await using cluster = new SpawnedCluster()
    expect(await run('embed-peer.ts', cluster.directory)).toBe(ADDED)
    expect(await run('embed-peer.ts', cluster.directory)).toBe(ADDED)
  })

  it('consensus.ts replicates a pin and changes the members', async () => {
    expect((await run('consensus.ts')).split('\n')).toEqual([
      'members: alice bob carol',
      'bob: pinned; carol reads: hello',
      'carol: unpinned; alice reads: nothing',
      'members: alice bob',
      '',
    ])
  })
})
