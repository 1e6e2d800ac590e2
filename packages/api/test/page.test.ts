import { mkdtemp, mkdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { send } from '../../../test/support/peers/index.ts'
import { type ExtraApi, shareCluster } from '../../../test/support/peers/shared-cluster.ts'

const { startApi } = await shareCluster()
const BROWSER = { accept: 'text/html,application/xhtml+xml' }

describe('the web page', () => {
  let directory: string
  let fixture: ExtraApi
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'pinset-page-'))
    fixture = await startApi({ page: pathToFileURL(`${directory}/`) })
  })
  afterAll(async () => {
    await fixture.api.stop()
    await rm(directory, { recursive: true })
  })

  it('says how to build the page when it is missing, and sends it as soon as it is there', async () => {
    const missing = await send(`${fixture.url}/`, { headers: BROWSER })
    expect(missing).toMatchObject({ status: 404, text: expect.stringContaining('npm run build') as string })

    await mkdir(join(directory, 'assets'))
    await writeFile(join(directory, 'assets', 'page-1a2b.js'), 'hello()')
    await writeFile(join(directory, 'index.html'), '<!doctype html>')
    const page = await send(`${fixture.url}/`, { headers: BROWSER })
    expect(page).toMatchObject({ status: 200, text: '<!doctype html>' })
    expect(page.headers).toMatchObject({
      'content-type': 'text/html; charset=utf-8',
      'cache-control': 'no-cache',
      'content-security-policy': expect.stringMatching(/^default-src 'none'; script-src 'self'; /u) as string,
    })
    const again = await send(`${fixture.url}/`, { headers: { ...BROWSER, 'if-none-match': page.headers.etag ?? '' } })
    expect(again).toMatchObject({ status: 304, text: '' })
  })

  it('sends a script with its type, for ever', async () => {
    const { headers, text } = await send(`${fixture.url}/assets/page-1a2b.js`)
    expect(text).toBe('hello()')
    expect(headers).toMatchObject({
      'content-type': 'text/javascript; charset=utf-8',
      'cache-control': expect.stringContaining('immutable') as string,
    })
  })

  it.each(['/assets/other.js', '/assets/..%2findex.html', '/index.html'])('has nothing at %s', async (path) => {
    const { status, text } = await send(`${fixture.url}${path}`)
    expect(status).toBe(404)
    expect(JSON.parse(text)).toMatchObject({ code: 404 })
  })

  it('gives programs a list of the endpoints instead', async () => {
    const { headers, text } = await send(`${fixture.url}/`)
    expect(headers['content-type']).toBe('text/plain; charset=utf-8')
    expect(text).toContain('POST   /pins/:cid')
  })
})
