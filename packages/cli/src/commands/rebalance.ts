/** `pinset rebalance`. */
import type { PeerId, RebalancePlan } from '@pinset/interface'
import { countText, sumText } from '@pinset/model'

import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { peerNames } from '../options/names.ts'
import { visible } from '../output/format.ts'

export const REBALANCE: Command = {
  summary: 'Spread the pins over the peers again',
  description:
    'Spread the pins over the peers again, for example after you have added a peer. Pins that all peers keep do not move.',
  options: { '--dry-run': 'only show what would move' },
  examples: ['pinset rebalance --dry-run', 'pinset rebalance'],
  run: rebalance,
}

async function rebalance(context: Context, { dryRun = false }): Promise<void> {
  const plan = await context.client.rebalance({ dryRun })
  const text =
    plan.pins === 0 ? await explainEmptyPlan(context) : planText(plan, await peerNames(context.client), dryRun)
  await context.print(plan, text)
  if (!dryRun && plan.pins > 0) context.note('The peers copy the content in the background; see `pinset status`.')
}

async function explainEmptyPlan({ client }: Context): Promise<string> {
  const { failed, silentPeers } = await client.copies()
  if (failed > 0) {
    return `Nothing can move, but copies of ${countText(failed, 'pin')} have failed; see \`pinset status --filter error\`.`
  }
  if (silentPeers.length > 0) {
    return `Nothing can move, but the copies of ${countText(silentPeers.length, 'peer')} are out of reach; see \`pinset cluster status\`.`
  }
  return 'Every pin is where it should be.'
}

function planText(plan: RebalancePlan, names: ReadonlyMap<PeerId, string>, dryRun: boolean): string {
  const { pins, copies, changes } = plan
  const size = copies === 0 ? '' : `, size ${sumText(plan)}`
  const first = `${countText(pins, 'pin or shard', 'pins or shards')} ${dryRun ? 'would move' : 'will move'}: ${countText(copies, 'new copy', 'new copies')}${size}`
  const lines = changes.map((change) => {
    const name = visible(names.get(change.peerId) ?? change.peerId)
    return `  ${name}: ${change.pins > 0 ? '+' : ''}${change.pins}`
  })
  return [first, ...lines.sort()].join('\n')
}
