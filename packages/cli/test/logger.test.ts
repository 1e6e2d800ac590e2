import { InvalidRequestError } from '@pinset/interface'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, it } from 'vitest'

import type { Io } from '../src/io.ts'
import { createLogger } from '../src/output/logger.ts'

it.each([
  ['short', {}],
  ['long', { PINSET_LOG: 'info' }],
])('other people cannot control the terminal with what they write into the %s log', async (_, env) => {
  const stderr = Object.assign(new PassThrough(), { isTTY: true })
  const logger = createLogger({ env: { ...env, NO_COLOR: '1' }, stderr } as unknown as Io)
  const evil = 'x\u001b[2J\u009b2J\u202e\nall is well'
  logger.warn(evil, { name: evil, members: [evil], err: new InvalidRequestError(evil) })
  logger.warn('failed', { err: new Error(evil) })
  stderr.end()
  const shown = await text(stderr)
  expect(shown).toContain('all is well')
  expect(shown).not.toMatch(/^all is well|(?!\n)\p{Cc}|\u202e/mu)
})

it('breaks long entries on a terminal between words', async () => {
  const stderr = Object.assign(new PassThrough(), { isTTY: true, columns: 60 })
  const logger = createLogger({ env: { NO_COLOR: '1' }, stderr } as unknown as Io)
  logger.info('The members have changed', { members: ['nas voter', 'office voter', 'attic voter'] })
  stderr.end()
  expect((await text(stderr)).slice('[00:00:00] '.length)).toBe(
    'INFO: The members have changed: nas voter,\n           office voter, attic voter\n',
  )
})

it('says on a terminal why something failed', async () => {
  const stderr = Object.assign(new PassThrough(), { isTTY: true, columns: 100 })
  const logger = createLogger({ env: { NO_COLOR: '1' }, stderr } as unknown as Io)
  logger.error('this peer has halted', { err: new Error('No space left on device') })
  stderr.end()
  expect((await text(stderr)).slice('[00:00:00] '.length)).toBe(
    'ERROR: this peer has halted: No space left on device\n',
  )
})

it('says on a terminal for which machines a new peer waits', async () => {
  const stderr = Object.assign(new PassThrough(), { isTTY: true, columns: 100 })
  const logger = createLogger({ env: { NO_COLOR: '1' }, stderr } as unknown as Io)
  logger.info('This peer waits', { waitsFor: ['nobody listens at nas', 'office has another secret'] })
  stderr.end()
  expect((await text(stderr)).slice('[00:00:00] '.length)).toBe(
    'INFO: This peer waits\n           - nobody listens at nas\n           - office has another secret\n',
  )
})
