import { type ClusterStatus, type PeerId, silentLogger } from '@pinset/interface'
import { describe, expect, it, vi } from 'vitest'

import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { journalLeaders, journalRemoval } from '../src/journal.ts'

describe('journal.ts', () => {
  it('journalRemoval() warns once per removal and says what to do', async () => {
    const consensus = await startConsensus()
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) }
    journalRemoval(consensus, logger)
    for (const relation of ['member', 'removed', 'removed', 'member', 'removed'] as const) {
      consensus.emit('status:change', { relation } as ClusterStatus)
    }

    expect(warnings).toHaveLength(2)
    expect(warnings[0]).toContain('`pinset peers add ADDRESS`')
  })
  it('journalLeaders() warns only if no peer leads for a while', async () => {
    const [self, other] = ['a', 'b'] as PeerId[] as [PeerId, PeerId]
    const consensus = await startConsensus()
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) }
    vi.useFakeTimers()
    const end = journalLeaders(consensus, self, logger)
    for (const leader of [other, null, self, null, null]) {
      consensus.emit('leader:change', { leader, term: 1 })
      vi.advanceTimersByTime(6000)
    }
    end()
    vi.useRealTimers()

    expect(warnings).toEqual([expect.stringContaining('There is no leader')])
  })
})
