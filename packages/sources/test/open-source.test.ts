/**
 * Servers with faults that the real programs do not show on demand. `test/end-to-end/move-home.full.test.ts` has the
 * real ones.
 */
import { text } from 'node:stream/consumers'
import { describe, expect, it } from 'vitest'

import { hideSecrets, openSource } from '../src/index.ts'
import { serve } from './web-server.ts'

const { signal } = new AbortController()

/**
 * A pinning service with three pins on a page.
 *
 * @param seconds - the time of each pin, in the order of the responses.
 */
function page(url: URL, seconds: readonly number[]): string | number {
  if (url.pathname !== '/psa/pins') return 404
  const all = seconds.map((second, at) => ({ requestid: `${at}`, created: new Date(second * 1000).toISOString() }))
  const left = all.filter(({ created }) => created < (url.searchParams.get('before') ?? '9'))
  return JSON.stringify({ count: left.length, results: left.slice(0, 3) })
}

async function readIds(url: string, onPause?: (pauseMs: number) => void): Promise<string> {
  const list = await text((await openSource(url, { signal, ...(onPause && { onPause }) })).list())
  return Array.from(list.matchAll(/"requestid":"(\d+)"/gu), ([, id]) => id).join('')
}

describe('openSource', () => {
  it.each([[[9, 8, 7, 6, 5, 4, 3]], [[9, 8, 7, 7, 6, 6, 5]], [[9, 7, 7, 7, 6, 6, 6]]])(
    'reads each pin of a pinning service once, with the times %j',
    async (seconds) => {
      using server = await serve((url) => page(url, seconds))
      expect(await readIds(`${server.url}/psa/`)).toBe('0123456')
    },
  )

  it.each([[[7, 7, 7, 7, 6]], [[3, 2, 1, 9, 8]]])(
    'fails if the pages miss pins, with the times %j',
    async (seconds) => {
      using server = await serve((url) => page(url, seconds))
      await expect(readIds(`${server.url}/psa/pins`)).rejects.toThrow(/counts 5 pins, but its pages have only [34]/u)
    },
  )

  it('waits as long as a 429 asks, and then reads the same page', async () => {
    const pauses: number[] = []
    using server = await serve((url, _request, response) => {
      response.setHeader('retry-after', '0')
      return url.searchParams.has('before') && pauses.length < 2 ? 429 : page(url, [5, 4, 3, 2, 1])
    })
    expect(await readIds(`${server.url}/psa`, (pauseMs) => pauses.push(pauseMs))).toBe('01234')
    expect(pauses).toEqual([0, 0])
  })

  it.each([
    ['abc', 'Bearer abc'],
    ['bearer:a:b', 'Bearer a:b'],
    ['anna:pass word', `Basic ${btoa('anna:pass word')}`],
    ['basic:anna:word', `Basic ${btoa('anna:word')}`],
  ])('sends the token %s', async (token, header) => {
    using server = await serve((url, { headers }) => (headers.authorization === header ? page(url, [1]) : 401))
    const url = `${server.url}/psa`
    expect((await openSource(url, { token, signal })).title).toBe(`the pinning service at ${url}`)
    await expect(openSource(url, { signal })).rejects.toThrow(`${url} needs a token`)
    await expect(openSource(url, { token: 'wrong', signal })).rejects.toThrow(`${url} refuses the token`)
  })

  it('names a URL that is no source, without its secrets', async () => {
    using server = await serve(() => '<html>')
    await expect(openSource(`${server.url}/a?key=hush`, { signal })).rejects.toThrow(`${server.url}/a is not a Pinning`)
    await expect(openSource('http://anna:hush@127.0.0.1', { signal })).rejects.toThrow(
      /^the URL must not contain a password(?!.*hush)/u,
    )
    await expect(openSource('localhost:5001', { signal })).rejects.toThrow('"localhost:5001" is not a URL')
  })

  it('takes a list without a length as cut off', async () => {
    using server = await serve((_url, _request, response) => {
      for (const name of ['content-length', 'transfer-encoding']) response.removeHeader(name)
      response.setHeader('connection', 'close')
      return 'bafkqaaa\n'
    })
    await expect(readIds(`${server.url}/list`)).rejects.toThrow('the list may be cut off')
  })

  it('limits the response to a probe, and repeats a request whose connection breaks', async () => {
    let requests = 0
    using server = await serve(() => {
      requests += 1
      return requests === 1 ? Promise.reject(new Error('reset')) : ' '.repeat(2 << 20)
    })
    await expect(openSource(server.url, { signal })).rejects.toThrow('has sent more than 1048576 bytes')
  })

  it('hides the secrets that a source repeats', () => {
    expect(hideSecrets('no\rkey=12345678 for xpw', 'https://a.example/?key=1234567890', 'me:pw')).toBe(
      'no key=… for x…',
    )
  })

  it('follows no redirect, which would take the token to another server', async () => {
    using server = await serve((_url, _request, response) => {
      response.setHeader('location', 'https://other.example/list')
      return 302
    })
    await expect(openSource(server.url, { token: 'abc', signal })).rejects.toThrow(
      'redirects to https://other.example/list',
    )
  })
})
