import { InvalidRequestError } from '@pinset/replica'
import { describe, expect, it } from 'vitest'

import {
  createDirectory,
  createSecret,
  joinCounter,
  LOOPBACK,
  PATIENT,
  startCounter,
  startLibp2p,
  sumOf,
} from './programs.ts'

describe('groups on one libp2p node', () => {
  it('have their own members, secrets and states', async () => {
    const [a, b, c] = await Promise.all([startLibp2p(), startLibp2p(), startLibp2p()])
    const orders = { group: 'orders', secret: createSecret() }
    const stock = { group: 'stock', secret: createSecret() }
    const ordersA = await startCounter({ ...orders, libp2p: a })
    const stockA = await startCounter({ ...stock, libp2p: a })
    const ordersB = await joinCounter(ordersA, { ...orders, libp2p: b })
    const stockC = await joinCounter(stockA, { ...stock, libp2p: c })

    await Promise.all([ordersB.propose(1), stockC.propose(20)])
    expect(await Promise.all([ordersA, ordersB, stockA, stockC].map(sumOf))).toEqual([1, 1, 20, 20])

    // b has proven the secret of one group on its connection. That does not count for the other group.
    const [addressOfB = ''] = ordersB.addresses
    await expect(stockA.addPeer(addressOfB)).rejects.toThrow('does not run the group "stock"')
    await startCounter({ group: 'stock', secret: orders.secret, libp2p: b, mode: { kind: 'wait' } })
    await expect(stockA.addPeer(addressOfB)).rejects.toThrow('another secret')
    expect(stockA.members()).toHaveLength(2)
  })

  it('keep their streams, and those of the program, when another group removes a member and stops', async () => {
    const [a, b] = await Promise.all([startLibp2p(), startLibp2p()])
    await b.handle('/program/1', () => {})
    await a.dialProtocol(b.getMultiaddrs(), '/program/1')
    const ordersA = await startCounter({ group: 'orders', libp2p: a })
    const stockA = await startCounter({ group: 'stock', libp2p: a })
    const ordersB = await joinCounter(ordersA, { group: 'orders', libp2p: b })
    const stockB = await joinCounter(stockA, { group: 'stock', libp2p: b })
    await stockB.propose(1)
    const streams = a.getConnections().flatMap((connection) => connection.streams)
    const lasting = streams.filter(({ protocol }) => /program|stock\/auth/u.test(protocol))
    expect(lasting.length).toBeGreaterThanOrEqual(2)

    await ordersA.rmPeer(b.peerId)
    await Promise.all([ordersA.stop(), ordersB.stop()])

    expect((await stockB.propose(1)).outcome).toBe(2)
    expect(lasting.filter(({ status }) => status !== 'open')).toEqual([])
    expect(a.getConnections()).toHaveLength(1)
    expect(a.getProtocols().join()).not.toContain('orders')
    await expect.poll(async () => [...(await a.peerStore.get(b.peerId)).tags.keys()], PATIENT).toEqual(['pinset/stock'])
  })

  it('all go on after their connection was broken', async () => {
    const [a, b] = await Promise.all([startLibp2p(), startLibp2p()])
    const counters = await Promise.all(
      Array.from({ length: 16 }, async (_, at) => {
        const settings = { group: `shard-${at}`, electionTimeoutMs: 1000 }
        return await joinCounter(await startCounter({ ...settings, libp2p: a }), { ...settings, libp2p: b })
      }),
    )

    const opened: { readonly status: string }[] = []
    a.addEventListener('connection:open', ({ detail }) => opened.push(detail))
    for (const connection of a.getConnections()) connection.abort(new Error('the test breaks the connection'))

    const results = await Promise.all(counters.map((counter, at) => counter.propose(at)))
    expect(results.map(({ outcome }) => outcome)).toEqual([...counters.keys()])
    // Both sides may dial at once, but neither needs a second attempt.
    expect(opened.length).toBeLessThanOrEqual(2)
  })

  it('refuse the same group twice, also at the same time', async () => {
    const options = { group: 'orders', libp2p: await startLibp2p() }
    const starts = [startCounter(options), startCounter(options)]
    await expect(Promise.all(starts)).rejects.toThrow('runs the group "orders" already')

    const joined = await joinCounter(await Promise.any(starts), { group: 'orders', libp2p: await startLibp2p() })
    expect((await joined.propose(1)).outcome).toBe(1)
  })

  it('refuse the directory of another group', async () => {
    const options = { libp2p: await startLibp2p(), directory: createDirectory() }
    const orders = await startCounter({ ...options, group: 'orders' })
    await orders.propose(1)
    await orders.stop()

    await expect(startCounter({ ...options, group: 'stock' })).rejects.toThrow('belongs to the group "orders"')
    await expect(startCounter(options)).rejects.toBeInstanceOf(InvalidRequestError)
    expect(await sumOf(await startCounter({ ...options, group: 'orders' }))).toBe(1)
  })

  it('refuse a wrong name, and leave the directory free for the right one', async () => {
    const options = { libp2p: await startLibp2p(), directory: createDirectory() }
    for (const group of ['', 'a/b', 'x'.repeat(65)]) {
      await expect(startCounter({ ...options, group })).rejects.toThrow('not a name of a group')
    }
    await startCounter({ ...options, group: 'orders' })
  })

  it('need the libp2p node of a program', async () => {
    await expect(startCounter({ listen: LOOPBACK, group: 'orders' })).rejects.toThrow('needs the option `libp2p`')
  })
})
