/** `pinset rebalance`. */
import type { PeerId, RebalancePlan } from '@pinset/interface'
import { countText, sumText } from '@pinset/model'
import { Command } from 'commander'

import type { Context } from '../context.ts'
import { example } from '../options/arguments.ts'
import { peerNames } from '../options/names.ts'
import { visible } from '../output/format.ts'

export function rebalanceCommand(context: Context): Command {
  const command = new Command('rebalance')
    .description(
      'Spread the pins over the peers again, for example after you have added a peer. Pins that all peers keep do not move.',
    )
    .summary('Spread the pins over the peers again')
    .option('--dry-run', 'only show what would move')
    .action(({ dryRun = false }: { readonly dryRun?: boolean }) => rebalance(context, dryRun))
  return example(command, 'pinset rebalance --dry-run', 'pinset rebalance')
}

async function rebalance(context: Context, dryRun: boolean): Promise<void> {
  const { client, signal } = context
  const plan = await client.rebalance({ dryRun, signal })
  await context.print(plan, planText(plan, await peerNames(context), dryRun))
  if (!dryRun && plan.pins > 0) context.note('The peers copy the content in the background; see `pinset status`.')
}

function planText(plan: RebalancePlan, names: ReadonlyMap<PeerId, string>, dryRun: boolean): string {
  const { pins, copies, changes } = plan
  if (pins === 0) return 'Every pin is where it should be.'
  const size = copies === 0 ? '' : `, size ${sumText(plan)}`
  const first = `${countText(pins, 'pin')} ${dryRun ? 'would move' : 'will move'}: ${countText(copies, 'new copy', 'new copies')}${size}`
  const lines = changes.map((change) => {
    const name = visible(names.get(change.peerId) ?? change.peerId)
    return `  ${name}: ${change.pins > 0 ? '+' : ''}${change.pins}`
  })
  return [first, ...lines.sort()].join('\n')
}
