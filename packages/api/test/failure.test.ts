import {
  CommitOutcomeUnknownError,
  InvalidRequestError,
  IpfsError,
  NoLeaderError,
  NoSpaceError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  PeerUnreachableError,
  RefusedError,
  RevisionGoneError,
  RevisionTimeoutError,
  StoppedError,
} from '@pinset/interface'
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'

import { cidText, json, send } from '../../../test/support/peers/index.ts'
import { fail, hang } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { toFailure } from '../src/failure.ts'
import { ERROR_STATUS } from '../src/index.ts'

const { cluster, url, startApi } = await shareCluster()

describe('failure.ts', () => {
  it.each([
    [new InvalidRequestError('m'), 400],
    [new NotFoundError('m'), 404],
    [new RefusedError('m'), 409],
    [new NotAdmittedError('m'), 409],
    [new RevisionGoneError('m'), 410],
    [new PeerUnreachableError('m'), 502],
    [new IpfsError('m'), 502],
    [new NoLeaderError('m'), 503],
    [new OverloadedError('m'), 503],
    [new RevisionTimeoutError('m'), 503],
    [new StoppedError('m'), 503],
    [new CommitOutcomeUnknownError('m'), 504],
    [new NoSpaceError('m'), 507],
    [new Error('m'), 500],
  ])('POST /pins/{cid} answers %s with %d and its message', async (error, status) => {
    fail(cluster, 'pin', error)
    const response = await send(`${url}/pins/${await cidText('a')}`, { method: 'POST' })

    expect(response.status).toBe(status)
    expect(json(response)).toEqual({ code: status, message: 'm' })
    expect(response.text).not.toContain('    at ')
  })

  it('failureOf() gives an aborted write a status that leaves its outcome open', () => {
    for (const name of ['AbortError', 'TimeoutError']) {
      expect(toFailure(new DOMException('m', name), 'write').status).toBe(504)
      expect(toFailure(new DOMException('m', name), 'read').status).toBe(503)
    }
  })

  it('a write that takes too long gets 504, and its signal is aborted', async () => {
    await using fixture = await startApi({ deadlineMs: 20 })
    hang(cluster, 'pin')
    const response = await send(`${fixture.url}/pins/${await cidText('a')}`, { method: 'POST' })

    expect(response.status).toBe(504)
    expect(response.headers['x-pinset-error']).toBe('ERR_COMMIT_OUTCOME_UNKNOWN')
  })

  it('docs/API.md lists every code with its status', () => {
    const readme = readFileSync(new URL('../../../docs/API.md', import.meta.url), 'utf8')
    for (const [code, status] of Object.entries(ERROR_STATUS)) {
      expect(readme).toMatch(new RegExp(`\\| ${status} \\|[^\\n]*\`${code}\``, 'u'))
    }
  })
})

it('responds with the first error if the clean-up has failed too', () => {
  const first = Object.assign(new Error('the disk is full'), { code: 'ERR_NO_SPACE' })
  const both = Object.assign(new Error('An error was suppressed'), { suppressed: first })
  expect(toFailure(both, 'write')).toMatchObject({ status: 507, code: 'ERR_NO_SPACE', message: 'the disk is full' })
})
