/** Peers and commands reuse their buffers. No reader may get the bytes of another, however slow it is. */
import { spawn } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, writeFileSync } from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { PINSET, SpawnedCluster } from '../support/processes/spawned-cluster.ts'

const MIB = 2 ** 20

async function open(url: string, method = 'GET'): Promise<IncomingMessage> {
  return ((await once(request(url, { method }).end(), 'response')) as [IncomingMessage])[0]
}

async function digest(chunks: Iterable<Buffer> | AsyncIterable<Buffer>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

describe('readers that pause', () => {
  it('get their own bytes, although other downloads and uploads run and break off meanwhile', async () => {
    await using cluster = await SpawnedCluster.of(1)
    const peer = cluster.peer(1)
    const { api, ipfsProxy } = peer.runFile
    // The file is larger than the buffers of a socket, and has equal blocks next to each other.
    const repeated = randomBytes(MIB / 4)
    const content = Buffer.concat([randomBytes(8 * MIB), repeated, repeated, repeated, randomBytes(8 * MIB + 5)])
    const path = join(cluster.directory, 'file')
    writeFileSync(path, content)
    const cid = (await peer.must('add', '--quieter', '--wait', path)).trim()
    const archives = ['car', 'car&car-dups=y', 'tar'].map((format) => `${api}/ipfs/${cid}?format=${format}`)
    const wanted = await Promise.all(archives.map(async (url) => digest(await open(url))))

    const cat = spawn(process.execPath, [PINSET, 'cat', cid, '--data', peer.directory])
    using _ = { [Symbol.dispose]: () => void cat.kill() }
    const paused = [
      cat.stdout,
      await open(`${api}/ipfs/${cid}`),
      await open(`${ipfsProxy}/api/v0/cat?arg=${cid}`, 'POST'),
      ...(await Promise.all(archives.map((url) => open(url)))),
    ]
    await once(cat.stdout, 'readable')

    for (let round = 0; round < 3; round += 1) {
      const other = randomBytes(6 * MIB)
      const body = new FormData()
      body.append('file', new Blob([other]), 'other')
      const added = (await (await peer.fetch('/add', { method: 'POST', body })).json()) as { readonly cid: string }
      const url = `${api}/ipfs/${added.cid}`
      const leaving = await open(url)
      await once(leaving, 'readable')
      leaving.destroy()
      expect(await digest(await open(url))).toBe(await digest([other]))
    }
    await peer.must('get', cid, '--format', 'car', '--output', `${path}.car`)

    const whole = await digest([content])
    expect(await Promise.all(paused.map(digest))).toEqual([whole, whole, whole, ...wanted])
    expect(await digest(createReadStream(`${path}.car`))).toBe(wanted[0])
  })
})
