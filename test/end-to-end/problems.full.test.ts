import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import {
  type Alert,
  BOARD_EXPRESSIONS,
  hasPrometheus,
  METRICS_IN_USE,
  promtool,
  TestPrometheus,
} from '../support/processes/prometheus.ts'
import { cidOf, pinset, SpawnedCluster, until } from '../support/processes/spawned-cluster.ts'

let cluster: SpawnedCluster

beforeAll(async () => {
  cluster = await SpawnedCluster.of(3)
})

afterAll(async () => {
  await cluster[Symbol.asyncDispose]()
})

describe('bad input gets a helpful message and changes nothing', () => {
  it('an invalid CID', async () => {
    const { code, stderr } = await cluster.peer(1).cli('pin', 'add', 'not-a-cid')
    expect(code).not.toBe(0)
    expect(stderr).toMatch(/not-a-cid/)
    expect(stderr).toMatch(/CID/)
    expect(stderr).not.toMatch(/ at .*\.(js|ts):/)
  })

  it('invalid options: nothing is pinned', async () => {
    const cid = cidOf('invalid options')
    for (const query of [
      'expire-in=bogus',
      'mode=sideways',
      'replication-min=x',
      'origins=/nowhere',
      `name=${'n'.repeat(1025)}`,
      'expire-at=yesterday',
    ]) {
      const response = await cluster.peer(1).fetch(`/pins/${cid}?${query}`, { method: 'POST' })
      expect(response.status, query).toBe(400)
      expect(((await response.json()) as { message: string }).message.length).toBeGreaterThan(10)
    }
    const { code } = await cluster.peer(1).cli('pin', 'add', cid, '--expire-in', 'bogus')
    expect(code).not.toBe(0)
    expect(await cluster.peer(1).pins()).not.toContain(cid)
  })

  it('an unknown pin', async () => {
    const { code, stderr } = await cluster.peer(1).cli('pin', 'rm', cidOf('absent'))
    expect(code).toBe(2)
    expect(stderr).toMatch(/not part of the pinset/)
  })

  it('a CID that is too long: the cluster still accepts writes', async () => {
    const long = CID.createV1(0x55, identity.digest(new Uint8Array(129))).toString()
    for (const peer of cluster.peers) {
      const response = await peer.fetch(`/pins/${long}`, { method: 'DELETE' })
      expect(response.status).toBe(400)
      expect(await response.text()).toMatch(/longer than 128 bytes/)
    }
    await cluster.peer(1).must('pin', 'add', cidOf('after a long CID'))
    const longest = CID.createV1(0x55, identity.digest(new Uint8Array(128))).toString()
    await cluster.peer(1).must('pin', 'add', longest, '--wait')
    await cluster.peer(1).must('pin', 'rm', longest)
  })

  it('an unreachable peer is not added', async () => {
    const before = (await cluster.peer(1).cluster()).members.length
    const { code, stderr } = await cluster
      .peer(1)
      .cli('peers', 'add', '/ip4/127.0.0.1/tcp/1/p2p/12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN')
    expect(code).not.toBe(0)
    expect(stderr).toMatch(/127\.0\.0\.1/)
    expect((await cluster.peer(1).cluster()).members).toHaveLength(before)
  })

  it('a second process with the same directory', async () => {
    const { code, stderr } = await pinset(['start', '--data', cluster.peer(1).directory])
    expect(code).not.toBe(0)
    expect(stderr).toContain(cluster.peer(1).directory)
    expect(stderr).toContain(String(cluster.peer(1).pid))
    expect((await cluster.peer(1).cluster()).leader).not.toBeNull()
  })

  it('init in a directory that contains a peer, running or not', async () => {
    const running = await pinset(['init', '--data', cluster.peer(1).directory, '--force'])
    expect(running.code).not.toBe(0)
    expect(running.stderr).toContain(String(cluster.peer(1).pid))

    const directory = cluster.directoryOf('init-twice')
    const first = JSON.parse((await pinset(['init', '--data', directory, '--json'])).stdout) as { peerId: string }
    const again = await pinset(['init', '--data', directory])
    expect(again.code).not.toBe(0)
    expect(again.stderr).toMatch(/--force/)
    expect(readFileSync(join(directory, 'identity.json'), 'utf8')).toContain(first.peerId)

    const forced = JSON.parse((await pinset(['init', '--data', directory, '--force', '--json'])).stdout) as {
      movedAside: string
    }
    expect(readFileSync(join(forced.movedAside, 'identity.json'), 'utf8')).toContain(first.peerId)
  })

  it('start without init', async () => {
    const { code, stderr } = await pinset(['start', '--data', cluster.directoryOf('nothing')])
    expect(code).not.toBe(0)
    expect(stderr).toMatch(/pinset init/)
    expect(existsSync(cluster.directoryOf('nothing'))).toBe(false)
  })

  it('a directory with other files', async () => {
    const directory = cluster.directoryOf('something-else')
    mkdirSync(directory)
    writeFileSync(join(directory, 'precious'), 'data')
    const { code } = await pinset(['init', '--data', directory])
    expect(code).not.toBe(0)
    expect(readdirSync(directory).filter((name) => !name.startsWith('lock'))).toEqual(['precious'])
  })
})

describe('missing peers', () => {
  it('no quorum: reads work, writes name the missing peers, and writes work again with a second peer', async () => {
    const [first, second, third] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    const pins = await first.pins()
    await Promise.all([second.kill(), third.kill()])
    await until('the peer knows that it has no leader', async () => (await first.cluster()).leader === null)
    expect(await first.pins()).toEqual(pins)
    const cid = cidOf('no quorum')
    const { code, stderr } = await first.cli('pin', 'add', cid)
    expect(code).not.toBe(0)
    expect(stderr).toMatch(/quorum|leader/)
    expect(stderr).toMatch(/1 of 3/)
    expect(await first.pins()).not.toContain(cid)
    await second.start()
    await until('writes work again', async () => (await first.cli('pin', 'add', cid)).code === 0)
    await third.start()
    await cluster.agree()
  })

  it.skipIf(!hasPrometheus)(
    'Prometheus has every metric of the board and the alerts, and names the peer that is missing',
    async () => {
      await using prometheus = await TestPrometheus.start(cluster.peers.map(({ runFile }) => runFile.api))
      await until('Prometheus knows all peers', async () => {
        const [known] = await prometheus.query(
          'count(pinset_http_requests_total{endpoint="GET /metrics", status="200"})',
        )
        return known?.value[1] === '3'
      })
      const names = await prometheus.metricNames()
      expect(METRICS_IN_USE.length).toBeGreaterThan(20)
      // This cluster has no obstacle and no follow. `lasting-faults.test.ts` and `follow.test.ts` check their metrics.
      expect(METRICS_IN_USE.filter((name) => !names.has(name))).toEqual(['pinset_member_obstacle', 'pinset_problem'])
      for (const expression of BOARD_EXPRESSIONS) await prometheus.query(expression)

      const [leads] = await prometheus.query('pinset_peer_info and on (instance) pinset_is_leader == 1')
      expect(leads?.metric['name']).toBe((await cluster.leader()).name)
      const missing = await cluster.follower()
      const findAlert = async (): Promise<Alert | undefined> =>
        (await prometheus.alerts()).find(
          ({ labels }) => labels['alertname'] === 'PinsetMemberUnreachable' && labels['member'] === missing.name,
        )
      await missing.stop()
      const { annotations } = await until('Prometheus has noticed it', findAlert)
      expect(annotations['summary']).toContain(`does not hear the peer ${missing.name}.`)
      await missing.start()
      await until('the alert is gone', async () => (await findAlert()) === undefined)
    },
  )
})

describe.skipIf(!hasPrometheus)('promtool', () => {
  it('accepts the metrics of a peer', async () => {
    const response = await cluster.peer(1).fetch('/metrics')
    expect(response.headers.get('content-type')).toContain('version=0.0.4')
    expect(promtool(['check', 'metrics'], await response.text())).toMatchObject({ status: 0, stderr: '' })
  })

  it('accepts the example configuration and the alerts, and their tests pass', () => {
    for (const args of [
      ['check', 'config', 'prometheus.yml'],
      ['check', 'rules', 'alerts.yml'],
      ['test', 'rules', 'alerts.test.yml'],
    ]) {
      expect(promtool(args)).toMatchObject({ status: 0 })
    }
  })
})
