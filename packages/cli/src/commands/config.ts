/** `pinset config`. Other commands do not load the table of the settings. */
import type { Command } from '../command.ts'

export const CONFIG: Command = {
  summary: 'Show or change the settings of a peer',
  description:
    'Show the settings of a peer and where they come from, or change one in config.json. Write lists with commas, and an empty list as off.',
  arguments: {
    '[setting]': 'its name such as api.listen, or a group such as api',
    '[value]': 'the new value, or default',
  },
  examples: [
    'pinset config',
    'pinset config api.listen 0.0.0.0:9094',
    'pinset config tags site=berlin,rack=2',
    'pinset config api.listen default',
  ],
  run: async (context, name: string | undefined, value: string | undefined) =>
    await (await import('./config-values.ts')).config(context, name, value),
}
