import type { PeerId } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import type { Hello } from '../src/codec/hello-codec.ts'
import { Processes } from '../src/processes.ts'

const peer = 'a' as PeerId

function helloOf(processId: string, storageId = 's1'): Hello {
  return { protocolVersion: 1, clusterId: 'c', epoch: 1, storageId, release: 'test', processId, pacesFrames: true }
}

/** Processes that answer one after the other, each to a frame that was sent after the response before it. */
function heard(...responses: readonly Hello[]): Processes {
  const processes = new Processes()
  for (const response of responses) processes.responded(peer, response, processes.ask())
  return processes
}

describe('Processes', () => {
  it('refuses nobody when a peer restarts, again and again', () => {
    const [one, two, three] = [helloOf('1'), helloOf('2'), helloOf('3')]
    const processes = heard(one, one, two, two, three, three)
    expect([one, two, three].map((hello) => processes.refusal(peer, hello))).toEqual([null, null, null])
  })

  it('refuses both processes when the first answers again after the second, and says what to do', () => {
    const [one, two] = [helloOf('1'), helloOf('2')]
    const processes = heard(one, two, one)
    expect(processes.refusal(peer, one)).toContain('Stop both')
    expect(processes.refusal(peer, two)).toContain('[copied-directory]')
  })

  it('lets in a third process, and refuses it when one of the others still answers', () => {
    const [one, two, three] = [helloOf('1'), helloOf('2'), helloOf('3')]
    const processes = heard(one, two, one)
    expect(processes.refusal(peer, three)).toBeNull()
    processes.responded(peer, three, processes.ask())
    expect(processes.refusal(peer, three)).toBeNull()
    processes.responded(peer, two, processes.ask())
    expect(processes.refusal(peer, three)).toContain('Stop both')
  })

  it('takes a late answer of a process that has ended for no sign of life', () => {
    const [one, two] = [helloOf('1'), helloOf('2')]
    const processes = heard(one)
    const early = processes.ask()
    processes.responded(peer, two, processes.ask())
    processes.responded(peer, one, early)
    expect(processes.refusal(peer, two)).toBeNull()
  })

  it('begins afresh with another database of the same peer', () => {
    const processes = heard(helloOf('1'), helloOf('2'), helloOf('1'), helloOf('3', 's2'))
    expect(processes.refusal(peer, helloOf('3', 's2'))).toBeNull()
  })
})
