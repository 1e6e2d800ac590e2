/** One upload is one version, and an empty version replaces nothing. Each test has its own names and content. */
import { type Block, NO_ROOT, readCar } from '@pinset/dag'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'

import { VisibilityGate } from '../../packages/privacy/src/gate/visibility-gate.ts'
import { blocksToCar, cidOf, folderToCar, lines, multipart, type Ran, startPeer } from '../support/peers/index.ts'

const peer = await startPeer()
afterAll(peer.stop)

const createBlocks = (...texts: string[]): Promise<Block[]> =>
  Promise.all(texts.map(async (text) => ({ cid: await cidOf(text), bytes: Buffer.from(text) })))
const listCids = (blocks: readonly Block[]): string[] => blocks.map(({ cid }) => cid.toString())
const rootsToCar = (blocks: readonly Block[]): Uint8Array => blocksToCar(listCids(blocks), blocks)

/** The newest first. */
const listVersions = (name: string): Promise<string[]> =>
  Array.fromAsync(peer.admin.requests({ name }), ({ cid }) => cid.toString())

async function addCarFiles(files: Record<string, Uint8Array>, ...flags: string[]): Promise<Ran> {
  const folder = await peer.writeFiles(files)
  return await peer.run(['add', '--format', 'car', ...Object.keys(files).map((name) => join(folder, name)), ...flags])
}

async function getCar(name: string): Promise<{ roots: string[]; blocks: string[] }> {
  const path = join(await peer.writeFiles({}), 'out.car')
  expect(await peer.run(['get', name, '--format', 'car', '-o', path])).toMatchObject({ code: 0 })

  const { roots, blocks } = await readCar(createReadStream(path))
  return { roots: roots.map(String), blocks: listCids(await Array.fromAsync(blocks)) }
}

describe('an upload with a name', () => {
  it('survives a garbage collection just before its pin', async () => {
    using logPin = vi.spyOn(VisibilityGate.prototype, 'logPin')
    logPin.mockImplementationOnce(async function (this: VisibilityGate, ...write) {
      await peer.admin.collectGarbage()
      return await this.logPin(...write)
    })

    const { '': cid } = await peer.add('root', 'name=collected', { file: 'only its lease keeps it' })
    expect(logPin).toHaveBeenCalledTimes(2)
    expect(await peer.admin.has([cid])).toEqual([true])
  })
})

describe('the parts of a split CAR file', () => {
  it('make no version of a placeholder', async () => {
    const { '': cid } = await peer.add('root', 'name=split&keep=1', { file: 'the first film' })
    const part = blocksToCar([NO_ROOT], await createBlocks('a part'))

    expect(lines(await peer.addCar('root', 'name=split&allow-empty=true', part))).toEqual([])
    expect(await addCarFiles({ 'split.car': part })).toMatchObject({ code: 1, stderr: expect.stringMatching(/root/u) })
    expect(await listVersions('split')).toEqual([cid])
  })

  it.each([
    ['film', ['--name', 'film']],
    ['part-1', []],
  ])('become one version of %s', async (name, flags) => {
    const { cid, blocks } = await folderToCar({ file: name })
    const parts = {
      'part-1.car': blocksToCar([cid], blocks.slice(1)),
      'part-2.car': blocksToCar([NO_ROOT], blocks.slice(0, 1)),
    }

    expect(await addCarFiles(parts, ...flags)).toMatchObject({ code: 0 })
    expect([await listVersions(name), await listVersions('part-2')]).toEqual([[cid], []])
  })
})

describe('several roots', () => {
  it('are one version for get, rollback and retention', async () => {
    const [old, next] = [await createBlocks('a', 'b', 'c', 'd', 'e'), await createBlocks('f', 'g')]
    await addCarFiles({ 'log.car': rootsToCar(old) }, '--keep', '2')
    expect(await getCar('log')).toEqual({ roots: listCids(old), blocks: listCids(old) })
    expect((await peer.run(['rollback', 'log'])).stderr).toContain('no older')

    await peer.addCar('root', 'name=log', rootsToCar(next))
    await peer.run(['rollback', 'log'])
    await peer.admin.collectGarbage()
    expect((await getCar('log')).roots).toEqual(listCids(old))
    expect((await getCar('log@2')).roots).toEqual(listCids(next))
  })

  it('are the same version in one file and in several, also for a user who only adds', async () => {
    const blocks = await createBlocks('h', 'i')
    const files = blocks.map((block, at) => ({ path: `${at}.car`, content: rootsToCar([block]) }))
    const added = lines(await peer.ask('ci', 'POST /add?format=car&name=pair', multipart(files)))
    await peer.addCar('ci', 'name=pair', rootsToCar(blocks))

    const [cid, ...older] = await listVersions('pair')
    expect([added, older]).toMatchObject([[{ cid }], []])
    expect((await peer.ask('alice', `GET /ipfs/${cid}/roots/1`)).text).toBe('i')
  })

  it('are one version for each file that gives the name, also if the files share a root', async () => {
    const [left, right] = [await createBlocks('j', 'k'), await createBlocks('k', 'l')]
    await addCarFiles({ 'left.car': rootsToCar(left), 'right.car': rootsToCar(right) })

    expect([(await getCar('left')).roots, (await getCar('right')).roots]).toEqual([left, right].map(listCids))
  })

  it.each(['/add?format=car', '/api/v0/dag/import'])('get one pin each without a name, at %s', async (path) => {
    const blocks = await createBlocks(`${path} 1`, `${path} 2`)
    const response = await peer.ask('root', `POST ${path}`, multipart([{ path: 'a.car', content: rootsToCar(blocks) }]))

    expect(lines(response)).toHaveLength(2)
    for (const { cid } of blocks) expect((await peer.admin.get(cid)).pin.name).toBe('')
  })

  it.each(['/add?name=', '/api/v0/add?pin-name='])('of plain files are refused at %s', async (path) => {
    const files = multipart(['html', 'js'].map((each) => ({ path: each, content: each })))

    expect((await peer.ask('root', `POST ${path}plain`, files)).text).toContain('would both be versions')
    expect(await listVersions('plain')).toEqual([])
  })
})

describe('an empty version', async () => {
  const files = { 'assets/.keep': '' }
  const [empty, other] = [await folderToCar(files), await folderToCar({ 'index.html': '' })]
  const both = blocksToCar([empty.cid, other.cid], [...empty.blocks, ...other.blocks])
  const emptyFile = multipart([{ path: 'file', content: '' }])

  const ways: Record<string, (name: string) => Promise<unknown>> = {
    file: (name) => peer.ask('root', `POST /add?name=${name}`, emptyFile),
    proxy: (name) => peer.ask('root', `POST /api/v0/add?pin-name=${name}`, emptyFile),
    car: (name) => peer.addCar('root', `name=${name}`, empty.car),
    roots: (name) => peer.addCar('root', `name=${name}`, both),
    pin: async (name) => {
      await peer.addCar('root', 'no-pin=true', empty.car)
      return await peer.ask('root', `POST /pins/${empty.cid}?name=${name}`)
    },
    command: async (name) => await peer.run(['add', await peer.writeFiles(files), '--name', name]),
    'car-command': (name) => addCarFiles({ [`${name}.car`]: empty.car }),
  }

  it.each(Object.entries(ways))('replaces no content: %s', async (name, add) => {
    const { '': cid } = await peer.add('root', `name=${name}&keep=1`, { 'index.html': name })

    expect(JSON.stringify(await add(name))).toContain('--allow-empty')
    expect(await listVersions(name)).toEqual([cid])
  })

  it('is added on request, after another empty version, and by a rollback', async () => {
    await peer.add('root', 'name=inbox&keep=9', { letter: 'first' })
    await addCarFiles({ 'inbox.car': empty.car }, '--allow-empty')
    await peer.addCar('root', 'name=inbox', other.car)
    await peer.add('root', 'name=inbox', { letter: 'second' })
    await peer.run(['rollback', 'inbox'])

    expect(await listVersions('inbox')).toHaveLength(5)
  })

  it('has no data at any depth', async () => {
    await peer.add('root', 'name=deep&keep=9', { file: 'content' })
    await peer.add('root', 'name=deep', { 'a/b/c/d/e/empty': '', 'z/byte': '1' })

    expect(await listVersions('deep')).toHaveLength(2)
  })
})
