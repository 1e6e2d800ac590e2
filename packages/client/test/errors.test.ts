import { PIN } from '@pinset/endpoints'
import type { RequestListener } from 'node:http'
import { describe, expect, it } from 'vitest'

import { cidOf } from '../../../test/support/peers/index.ts'
import { fail, failAfter, hang } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { explainUnreachable } from '../src/errors.ts'
import {
  ApiError,
  ApiUnreachableError,
  CommitOutcomeUnknownError,
  CorruptError,
  createClient,
  InvalidRequestError,
  IpfsError,
  NoLeaderError,
  NotFoundError,
  OverloadedError,
  RefusedError,
  RevisionTimeoutError,
} from '../src/index.ts'
import { all, toFailure, withServer } from './client-fixture.ts'

const { client, cluster, url, peerIds: PEERS } = await shareCluster()

describe('errors.ts', () => {
  it.each([
    [new InvalidRequestError('m'), 400],
    [new NotFoundError('m'), 404],
    [new RefusedError('m'), 409],
    [new IpfsError('m'), 502],
    [new NoLeaderError('m'), 503],
    [new OverloadedError('m'), 503],
    [new RevisionTimeoutError('m'), 503],
    [new CommitOutcomeUnknownError('m'), 504],
  ])('%s comes back as its class, with status %d', async (error, status) => {
    fail(cluster, 'pin', error)
    const thrown = (await toFailure(client.pin(await cidOf('a')))) as Error

    expect(thrown).toBeInstanceOf(error.constructor)
    expect(thrown).toMatchObject({ message: 'm', status, code: error.code })
  })

  it('a refusal keeps its remedy, also in a stream', async () => {
    const remedy = { option: 'force', fact: 'f' }
    const error = new RefusedError('f; use --force', { remedy })
    fail(cluster, 'pin', error)
    failAfter(cluster, 'peers', { items: 1, error })

    await expect(client.pin(await cidOf('a'))).rejects.toMatchObject({ message: error.message, remedy })
    await expect(all(client.peers())).rejects.toMatchObject({ message: error.message, remedy })
  })

  it('a wrong option or body is an invalid request, not a problem of the connection', async () => {
    const option = await toFailure(client.pin(await cidOf('a'), { replicationFactorMin: -2 }))
    const body = await toFailure(client.addUser({ name: 'a', scope: 'all' as 'read', expireAtMs: null }))

    expect([option, body]).toEqual([expect.any(InvalidRequestError), expect.any(InvalidRequestError)])
    expect([option, body]).toMatchObject([
      { message: 'option replication-min is invalid: "-2" is not a whole number from -1 to 1000000' },
      { message: 'the body is wrong: scope: must be read or add or pin or admin' },
    ])
  })

  it('a conflict has the current index of the pin', async () => {
    const { modifiedIndex } = await client.pin(await cidOf('a'))
    const thrown = await toFailure(client.pin(await cidOf('a'), {}, { ifModifiedIndex: 0 }))

    expect(thrown).toBeInstanceOf(ApiError)
    expect(thrown).toMatchObject({ status: 409, code: 'ERR_CONFLICT', modifiedIndex })
  })

  it('an incomplete stream throws after its last item', async () => {
    failAfter(cluster, 'peers', { items: 1, error: new Error('the peers cannot be listed any further') })
    const seen: string[] = []
    const read = (async () => {
      for await (const peer of client.peers()) seen.push(peer.id)
    })()

    await expect(read).rejects.toThrow('the peers cannot be listed any further')
    expect(seen).toEqual(PEERS)
  })

  it('unparsed lines throw for an error, a line that is cut off, and the response of another server', async () => {
    const { pin } = await client.pin(await cidOf('a'))
    const line = JSON.stringify(PIN.write(pin))
    const read = (body: string): Promise<unknown> =>
      Array.fromAsync(createClient({ url: 'http://peer', fetch: async () => new Response(body) }).jsonLines.pins())

    expect((await Array.fromAsync(client.jsonLines.pins())).flat()).toContain(line)
    expect(await read(`${line}\n\n${line}\n`)).toEqual([[line, line]])
    await expect(read(`${line}\n{"stream_error":{"code":500,"message":"m"}}\n`)).rejects.toThrow(/^m$/u)
    await expect(read(`${line}\n${line.slice(0, -1)}`)).rejects.toThrow('not JSON')
    await expect(read('<html>\n')).rejects.toThrow('not JSON')
  })

  it('streams and files throw when their connection breaks', async () => {
    const half: RequestListener = (_request, response) => {
      response.writeHead(200)
      response.write('{"id":')
      setImmediate(() => response.destroy())
    }
    await withServer(half, async (url) => {
      const broken = createClient({ url })

      await expect(all(broken.peers())).rejects.toThrow(ApiUnreachableError)
      await expect(all(broken.cat(await cidOf('a')))).rejects.toThrow(ApiUnreachableError)
      await expect(all(broken.cat(await cidOf('a')))).rejects.toThrow(
        'did not finish its response: the log of that peer',
      )
      await expect(broken.pin(await cidOf('a'))).rejects.toMatchObject({ mayHaveTakenEffect: true })
    })
  })

  it('the error for another machine that refuses the connection begins with a peer that is starting', () => {
    const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
    expect(explainUnreachable('http://alice:9094', refused, false).message).toContain('(ECONNREFUSED): if that peer')
  })

  it('the error names an API that does not run, and says that nothing has changed', async () => {
    let gone = ''
    await withServer(
      () => {},
      async (url) => {
        gone = url
      },
    )
    const thrown = await toFailure(createClient({ url: gone }).pin(await cidOf('a')))

    expect(thrown).toBeInstanceOf(ApiUnreachableError)
    expect(thrown).toMatchObject({
      mayHaveTakenEffect: false,
      message: expect.stringContaining(`${gone} did not answer (ECONNREFUSED): no peer runs there`),
    })
  })

  it.each([
    'alice:secret@peer:9094',
    'http://alice:secret@peer:99999',
    'http://alice:a/secret@peer',
    'http://alice:secret%@peer',
    'http://secret@peer',
  ])('the error for the URL %s does not show its password', (url) => {
    expect(() => createClient({ url })).toThrow(InvalidRequestError)
    expect(() => createClient({ url })).not.toThrow('secret')
  })

  it('the URL for messages has no part of a password with @', () => {
    expect(createClient({ url: 'http://alice:a@secret@peer' }).url).toBe('http://peer')
  })

  it('a response with invalid or unexpected JSON is refused as corrupt', async () => {
    for (const text of ['<html>', '{}', '[]', '{"id":"bob"}', 'null']) {
      await withServer(
        (_request, response) => response.end(text),
        async (url) => {
          await expect(createClient({ url }).id()).rejects.toThrow(CorruptError)
          await expect(createClient({ url }).cluster()).rejects.toThrow(CorruptError)
          await expect(all(createClient({ url }).pins())).rejects.toThrow(CorruptError)
        },
      )
    }
  })

  it('the error for a foreign error page has its status and text', async () => {
    const page: RequestListener = (_request, response) => response.writeHead(418).end('a teapot')
    await withServer(page, async (url) => {
      await expect(createClient({ url }).id()).rejects.toMatchObject({
        status: 418,
        message: `${url} does not answer like the API of a peer, which usually has port 9094: a teapot`,
      })
    })
  })

  it('a request ends with the original error of its signal or time limit', async () => {
    hang(cluster, 'pin')
    const cid = await cidOf('a')

    await expect(client.pin(cid, {}, { signal: AbortSignal.abort() })).rejects.toMatchObject({ name: 'AbortError' })
    await expect(createClient({ url: url, timeoutMs: 20 }).pin(cid)).rejects.toMatchObject({
      name: 'TimeoutError',
    })
  })

  it('createClient() refuses an invalid URL', () => {
    for (const url of ['', 'localhost:9094', '/ip4/127.0.0.1/tcp/9094', 'http://']) {
      expect(() => createClient({ url })).toThrow(InvalidRequestError)
    }
  })
})
