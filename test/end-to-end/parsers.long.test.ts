/** A real peer gets values that are just above their limits, and CIDs in other bases. */
import { createClient } from '@pinset/client'
import { carHeader, carSection, codecOf } from '@pinset/dag'
import { bases } from 'multiformats/basics'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { writeFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { serve } from '../../packages/sources/test/web-server.ts'
import {
  cidOf,
  inlineCidOf,
  login,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'

const inline = (bytes: number, codec = 0x55): CID => CID.createV1(codec, Digest.create(0, new Uint8Array(bytes)))

const LONG_CID = inline(315).toString()
const LONG_KEY = inline(76, 0x72).toString()
const LONG_ORIGIN = `${'/dns/'.padEnd(450, 'a')}/tcp/1/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN`
const LONG_LINK = CID.createV0(Digest.create(0x12, new Uint8Array(33)))

let cluster: SpawnedCluster
let peer: SpawnedPeer

beforeAll(async () => {
  cluster = await SpawnedCluster.of(1)
  peer = cluster.peer(1)
})
afterAll(async () => {
  await cluster[Symbol.asyncDispose]()
})

/** @returns the body of the response, also of an error. */
async function askProxy(call: string, file?: Uint8Array): Promise<string> {
  const body = new FormData()
  body.append('file', new Blob([Buffer.from(file ?? [])]))
  const init = { method: 'POST', headers: login(peer), ...(file && { body }) }
  return await (await fetch(`${peer.runFile.ipfsProxy}/api/v0/${call}`, init)).text()
}

function write(name: string, content: string): string {
  writeFileSync(cluster.directoryOf(name), content)
  return cluster.directoryOf(name)
}

describe('a value just above its limit', () => {
  it.each([
    ['cid', LONG_CID, 'not a CID'],
    ['key', `/ipns/${LONG_KEY}`, 'neither an IPNS key'],
    ['domain', `/ipns/${'.invalid'.padStart(513, 'a')}`, 'neither an IPNS key'],
    ['path', `/ipfs/${inlineCidOf('a')}`.padEnd(8193, '/'), 'not a CID'],
    ['origin', JSON.stringify({ cid: inlineCidOf('a'), origins: [LONG_ORIGIN] }), 'more than 512 characters'],
  ])('is refused in a followed list: %s', async (name, line, reason) => {
    using source = await serve(({ pathname }) => (pathname === '/list' ? `${line}\n` : 404))
    await peer.must('follow', `${source.url}/list`, '--name', name)

    const { problem } = await until('the poll has ended', async () => {
      const follows = await Array.fromAsync(createClient({ url: peer.runFile.api }).follows())
      return follows.find((each) => each.name === name && (each.problem !== '' || each.lastSuccessMs !== null))
    })
    expect(problem).toContain(reason)
  })

  it('is refused in a path of the proxy', async () => {
    expect(await askProxy(`block/stat?arg=${LONG_CID}`)).toContain('is not a CID')
  })

  it('is refused as a number of dag-json', async () => {
    expect(await askProxy('dag/put?store-codec=dag-json', Buffer.from(`[${'1'.repeat(512)}]`))).toContain('"Cid"')
    expect(await askProxy('dag/put?store-codec=dag-json', Buffer.from('1'.repeat(513)))).toContain('512 digits')
  })

  it('is refused in a deny rule', async () => {
    expect((await peer.cli('deny', 'add', LONG_CID)).stderr).toContain('no valid CID')
  })

  it.each([
    ['dag-json', Buffer.from(`{ "\\/": "${inline(91).toString(bases.base58btc)}" }`), 'more than 128 characters'],
    ['dag-cbor', codecOf('dag-cbor').encode([LONG_LINK]), 'more than 34 bytes'],
    ['dag-pb', codecOf('dag-pb').encode({ Links: [{ Hash: LONG_LINK }] }), 'more than 34 bytes'],
  ])('is refused as a link of %s', async (codec, block, reason) => {
    expect(await askProxy(`dag/put?input-codec=${codec}`, block)).toContain(reason)
  })

  it.each([
    ['root', [carHeader([LONG_LINK]), ...carSection({ cid: CID.parse(cidOf('a')), bytes: Buffer.from('a') })]],
    ['block', [carHeader([CID.parse(cidOf('a'))]), ...carSection({ cid: LONG_LINK, bytes: Buffer.from('a') })]],
  ])('is refused, and not repeated, as the CID of a %s in a CAR file', async (_, parts) => {
    const response = await askProxy('dag/import', Buffer.concat(parts))
    expect(response).toMatch(/not valid|more than 34 bytes/u)
    expect(response).not.toContain(LONG_LINK.toString())
  })
})

describe('a CID in another base', () => {
  it('names the same content in a pin, at the gateway and in a deny list', async () => {
    const cid = CID.parse((await peer.must('add', '-Q', '--wait', '--public', write('page', 'hello'))).trim()).toV1()
    const hex = cid.toString(bases.base16)
    const status = async (text: string): Promise<number> =>
      (await fetch(`${peer.runFile.gateway}/ipfs/${text}`, { method: 'HEAD' })).status

    expect(await peer.must('pin', 'add', hex)).toContain(cid.toString())
    for (const base of [bases.base16, bases.base32upper, bases.base64url, bases.base256emoji]) {
      expect(await status(base.encode(cid.bytes)), base.name).toBe(200)
    }

    await peer.must('deny', 'add', '--file', write('rule', `/ipfs/${hex}\n`))
    await until('the rule applies', async () => (await status(cid.toString())) === 410)

    await peer.must('deny', 'add', '--file', write('exception', `+/ipfs/${hex}\n`))
    await until('the exception applies', async () => (await status(cid.toString())) === 200)
  })
})

describe('a new leader', () => {
  it('takes `unfollow` before it repeats a poll that never ended', async () => {
    const polls = { '/stuck': 0, '/often': 0 }
    using source = await serve(({ pathname }, _request, response) => {
      if (pathname !== '/stuck' && pathname !== '/often') return 404
      polls[pathname] += 1
      if (pathname === '/often') return `${inlineCidOf('often')}\n`

      response.write(`/ipfs/${inlineCidOf('stuck')}\n`)
      return new Promise(() => {})
    })
    await peer.must('follow', `${source.url}/stuck`, '--name', 'stuck')
    await peer.must('follow', `${source.url}/often`, '--name', 'often', '--every', '1s')
    // The first request only checks the source.
    await until('the poll has begun', async () => polls['/stuck'] > 1)

    await peer.kill()
    const before = { ...polls }
    await peer.start()
    await until('the follow with the short interval continues', async () => polls['/often'] > before['/often'])

    await peer.must('unfollow', 'stuck')
    expect(polls['/stuck']).toBe(before['/stuck'])
  })
})
