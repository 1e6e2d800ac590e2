import { Readable } from 'node:stream'
import { describe, expect, it } from 'vitest'

import { collect } from '../../ipfs-connector/test/samples.ts'
import { Options } from '../src/rpc/command.ts'
import { uploadedParts } from '../src/rpc/uploaded-parts.ts'

const FILES = 5_000

describe('uploads to the IPFS node', () => {
  it('reads a folder of many small files only as fast as it stores them', async () => {
    let sent = 0
    const body = Readable.from(
      (function* () {
        for (; sent < FILES; sent += 1)
          yield Buffer.from(`--x\r\nContent-Disposition: form-data; name="file"; filename="${sent}"\r\n\r\n${sent}\r\n`)
        yield Buffer.from('--x--\r\n')
      })(),
    )
    const { signal } = new AbortController()
    const call = {
      args: [],
      formatCid: String,
      options: new Options(new Map()),
      body,
      contentType: 'multipart/form-data; boundary=x',
      signal,
    }
    let stored = 0
    let mostWaiting = 0
    for await (const { fileName, content } of uploadedParts(call)) {
      expect(Buffer.concat(await collect(content)).toString()).toBe(fileName)
      stored += 1
      mostWaiting = Math.max(mostWaiting, sent - stored)
    }
    expect(stored).toBe(FILES)
    expect(mostWaiting).toBeLessThan(500)
  })
})
