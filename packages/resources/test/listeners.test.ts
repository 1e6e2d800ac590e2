import { describe, expect, it } from 'vitest'

import { Listeners } from '../src/index.ts'

describe('Listeners', () => {
  it('calls the listeners in order, with the arguments of the event', () => {
    const listeners = new Listeners<[name: string, count: number]>()
    const calls: string[] = []
    listeners.add((name) => calls.push(name))
    listeners.add((name, count) => calls.push(name.repeat(count)))

    listeners.emit('a', 2)
    expect(calls).toEqual(['a', 'aa'])
  })

  it('removes only one registration of a function', () => {
    const listeners = new Listeners()
    const listener = () => {}
    const remove = listeners.add(listener)
    listeners.add(listener)

    remove()
    remove()
    expect(listeners.size).toBe(1)
  })

  it('applies a change during an event only to the next event', () => {
    const listeners = new Listeners<[number]>()
    const calls: string[] = []
    const remove = listeners.add((event) => {
      calls.push(`old ${event}`)
      remove()
      listeners.add((later) => calls.push(`new ${later}`))
    })

    listeners.emit(1)
    listeners.emit(2)
    expect(calls).toEqual(['old 1', 'new 2'])
  })
})
