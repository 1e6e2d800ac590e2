/**
 * The fixture for tests of the files on the web page: two real peers for each test file, and a new browser context for
 * each test.
 */
import type { PinsetClient } from '@pinset/client'
import type { Browser, Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, beforeEach, expect } from 'vitest'

import { complaintsOf, launchBrowser } from './browser.ts'
import { writeFiles } from './sample-files.ts'
import { SpawnedCluster, type SpawnedPeer } from './spawned-cluster.ts'

export const WAIT = { timeout: 30_000 }

export let cluster: SpawnedCluster
export let peer: SpawnedPeer
export let client: PinsetClient
export let page: Page
let browser: Browser
let complaints: string[]

export const link = (name: string): Locator => page.getByRole('link', { name, exact: true })
export const button = (name: string): Locator => page.getByRole('button', { name, exact: true })
export const row = (name: string): Locator => page.getByRole('row').filter({ has: link(name) })
export const titles = (): Promise<string[]> => page.locator('.row-name').allInnerTexts()
export const open = (hash: string): Promise<unknown> => page.goto(`${peer.runFile.api}/${hash}`)
export const shows = (text: string | RegExp): Promise<void> => page.getByText(text).first().waitFor()

/** Call this in a `describe`. Its hooks set `cluster`, `peer`, `client` and `page`. */
export function useFilesPage(): void {
  beforeAll(async () => {
    cluster = await SpawnedCluster.of(2)
    peer = cluster.peer(1)
    client = peer.client
    browser = await launchBrowser()
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.[Symbol.asyncDispose]()
  })
  beforeEach(async () => {
    page = await (await browser.newContext({ viewport: { width: 1280, height: 900 } })).newPage()
    complaints = complaintsOf(page)
  })
  afterEach(async () => {
    await page.context().close()
    expect(complaints).toEqual([])
  })
}

/** Replaces `page` with a new tab, in which nobody is signed in. */
export async function replaceTab(): Promise<void> {
  await page.close()
  page = await page.context().newPage()
}

export function write(name: string, files: Parameters<typeof writeFiles>[1]): string {
  return writeFiles(cluster.directoryOf(name), files)
}

/** @returns the CID. */
export async function add(name: string, files: Parameters<typeof write>[1]): Promise<string> {
  return (await peer.must('add', '-Q', write(name, files))).trim()
}

/** @returns the path of the saved file. */
export async function download(from: Locator, name: string): Promise<string> {
  const [saved] = await Promise.all([page.waitForEvent('download'), from.click()])
  expect(saved.suggestedFilename()).toBe(name)
  return await saved.path()
}
