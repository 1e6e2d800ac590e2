/** Sources that fail or disagree. packages/ipfs-connector/test/names.long.test.ts compares the results with Kubo. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { startServer } from '../../ipfs-node/test/test-servers.ts'
import { Backoff, NameResolver } from '../src/index.ts'
import { createNameKey, startDnsServer, startRecordServer } from './name-servers.ts'

const ROOT = '/ipfs/bafkreibzexyfioywq4mdicrl3rjnj24c6nlciamuonzr4dlcwjpsg7wkqm'
const [key, stranger] = [await createNameKey(), await createNameKey()]
const path = `/ipns/${key.name}`

async function serve(record?: Uint8Array): Promise<string> {
  const server = await startRecordServer()
  onTestFinished(() => server[Symbol.dispose]())
  if (record !== undefined) server.records.set(key.name, record)
  return server.url
}

function stopClock(): void {
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
}

describe('NameResolver', () => {
  it('takes the best valid record of all routing servers and gateways', async () => {
    const records = [await key.sign(`${ROOT}/old`, 1), await stranger.sign(`${ROOT}/wrong`, 9), undefined]
    const names = new NameResolver({ routing: ['http://127.0.0.1:1', ...(await Promise.all(records.map(serve)))] })
    const bytes = await key.sign(`${ROOT}/new`, 2)
    const origins = ['/ip4/127.0.0.1/tcp/1', await serve(bytes)]
    expect(await names.resolve(`${path}/a b`, { origins, allowsPrivate: true })).toEqual({
      path: `${ROOT}/new/a b`,
      records: [{ name: key.name, sequence: 2n, expiresMs: Date.UTC(2200, 0), bytes: Buffer.from(bytes) }],
    })
    expect((await names.resolve(path, { origins })).path, 'without the private gateway').toBe(`${ROOT}/old`)
  })

  it.each([
    ['an expired record', () => key.sign(ROOT, 1, { expires: '2020-01-01T00:00:00Z' })],
    ['a wrongly signed record', () => stranger.sign(ROOT, 1)],
    ['an empty or invalid value', () => key.sign('/ipfs/bafkqaaa', 1)],
    ['leads back to itself', () => key.sign(`${path}/again`, 1)],
    ['more than 10240 bytes', () => key.sign(`${ROOT}/${'a'.repeat(6000)}`, 1)],
  ])('says "%s"', async (text, sign) => {
    const resolved = new NameResolver({ routing: [await serve(await sign())] }).resolve(path)
    await expect(resolved).rejects.toThrow(text)
    await expect(resolved).rejects.toMatchObject({ code: 'ERR_SOURCE' })
  })

  it('names no setting if only the gateways may be asked', async () => {
    const options = { origins: [await serve()], allowsPrivate: true, onlyOrigins: true }
    await expect(new NameResolver({}).resolve(path, options)).rejects.toThrow(/its gateways are running$/u)
  })

  it('says that routing is off', async () => {
    await expect(new NameResolver({}).resolve(path)).rejects.toThrow(/^nobody can be asked .*routing is off/u)
  })

  it('leaves a failing routing server alone, and asks it again later', async () => {
    stopClock()
    using server = await startRecordServer()
    server.isDown = true
    const names = new NameResolver({ routing: [server.url] })
    for (const laterMs of [10_000, 9_000, 1_000]) {
      await expect(names.resolve(path)).rejects.toThrow(/^nobody can be asked .*HTTP status 503/u)
      vi.advanceTimersByTime(laterMs)
    }
    expect(server.requests).toBe(2)
    server.isDown = false
    await expect(names.resolve(path)).rejects.toMatchObject({ code: 'ERR_NOT_FOUND' })
  })

  it('does not wait long for a silent server when it has a record', async () => {
    const routing = [await startServer(() => {}), await serve(await key.sign(ROOT, 1))]
    expect((await new NameResolver({ routing }).resolve(path, { signal: AbortSignal.timeout(15_000) })).path).toBe(ROOT)
  })

  it.each([path, '/ipns/site.example'])('ends the search for a name when it stops (%#)', async (name) => {
    using dns = await startDnsServer()
    const names = new NameResolver({ routing: [await startServer(() => {})], dns: [dns.address] })
    const resolved = names.resolve(name)
    names.stop(new Error('stopped'))
    await expect(resolved).rejects.toThrow(/^stopped$/u)
  })

  it('sees a new DNSLink before the end of the TTL', async () => {
    using dns = await startDnsServer()
    const names = new NameResolver({ dns: [dns.address] })
    for (const value of [`${ROOT}/1`, `${ROOT}/2`]) {
      dns.records.set('_dnslink.site.example', [`dnslink=${value}`])
      expect(await names.resolve('ipns://site.example')).toEqual({ path: value, records: [] })
    }
  })
})

describe('Backoff', () => {
  it('pauses for at most five minutes, and forgets a failure after an hour', () => {
    stopClock()
    const backoff = new Backoff()
    const after = (minutes: number): unknown => {
      vi.advanceTimersByTime(minutes * 60_000)
      return [backoff.isPaused, backoff.problem]
    }
    backoff.noteFailure('down')
    expect(after(0)).toEqual([false, 'down'])
    after(30)
    backoff.noteFailure('down')
    expect(after(4)).toEqual([true, 'down'])
    expect(after(1)).toEqual([false, 'down'])
    expect(after(55)).toEqual([false, undefined])
  })
})
