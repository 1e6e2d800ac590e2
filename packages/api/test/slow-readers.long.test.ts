/** The system buffers megabytes, so a server cannot tell a slow reader from a reader that pauses. */
import { silentLogger } from '@pinset/interface'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { describe, expect, it, onTestFinished } from 'vitest'

import { send, until } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { type ApiInit, createApi, createGateway } from '../src/index.ts'

const FILE_BYTES = 16 << 20

const shared = await shareCluster()
const { cluster } = shared
const components = { cluster, content: cluster.content, signedUrls: cluster, logger: silentLogger }

describe.each([
  ['the API', createApi],
  ['the public gateway', createGateway],
])('a slow reader of %s', (_, create) => {
  /** Begins a download, and reads nothing. */
  async function beginDownload(init: ApiInit) {
    const ended = Promise.withResolvers<void>()
    const settings = { port: 0, stopGraceMs: 50, slowReaderMs: 10, ...init }
    const server = create({ ...components, onResponse: () => ended.resolve() }, settings)
    onTestFinished(() => server.stop())

    const cid = await shared.storeFolder({ song: new Uint8Array(FILE_BYTES) })
    const url = `${(await server.start()).url}/ipfs/${cid}/song`
    const [response] = (await once(get(url), 'response')) as [IncomingMessage]
    return { url, response, ended: ended.promise }
  }

  it('gets the whole file while the server has room', async () => {
    const patient = await beginDownload({})
    // The second server shows that enough time has passed.
    const impatient = await beginDownload({ maxReaderPauseMs: 200 })
    await impatient.ended

    await expect(buffer(impatient.response)).rejects.toThrow('aborted')
    expect((await buffer(patient.response)).length).toBe(FILE_BYTES)
  })

  it.each(['maxConcurrentFiles', 'maxConcurrentRequests'])('gives way to others at %s', async (limit) => {
    const { url, response } = await beginDownload({ [limit]: 1, slowReaderMs: 100 })

    await until(async () => (await send(url, { headers: { range: 'bytes=0-600000' } })).status === 206)
    await expect(buffer(response)).rejects.toThrow('aborted')
  })
})
