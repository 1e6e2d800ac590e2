/**
 * The declaration of a command. `program.ts` gives it to commander, which parses the command line and writes the help.
 */
import type { Context, OnClosedOutput } from './context.ts'

export type { Flags } from './options/flags.ts'

/** An argument or an option. */
export interface Parameter {
  /** Its text in the help. */
  readonly about: string
  /** Gets the text, and the earlier value if the option is repeated. */
  readonly parse?: (text: string, before: never) => unknown
  readonly choices?: readonly string[]
  /** As a user would type it. */
  readonly default?: string
  /** The flags that must not be given too. */
  readonly conflicts?: string | readonly string[]
  /** The flag without which this option has no effect, such as `wait`. */
  readonly needs?: string
  /** The values that other flags get. */
  readonly implies?: Readonly<Record<string, unknown>>
  readonly isHidden?: true
}

/** By their syntax, such as `<pin...>` or `-n, --name <name>`. A text is short for `{ about: text }`. */
export type ParameterTable = Readonly<Record<string, Parameter | string>>

export interface Command {
  /** Replaces the description in lists of commands. */
  readonly summary?: string
  readonly description: string
  /** A second name, which people know from other programs. */
  readonly alias?: string
  readonly usage?: string
  readonly arguments?: ParameterTable
  readonly options?: ParameterTable
  readonly examples?: readonly string[]
  /** The commands of a group, by their names. */
  readonly commands?: Readonly<Record<string, Command>>
  /** Its group runs this command if the user names none. */
  readonly isDefault?: true
  readonly isHidden?: true
  /** It works on the data directory, so the commands in its errors get `--data`. */
  readonly isLocal?: true
  /** @default 'continue', so a new command is never cut short by mistake */
  readonly onClosedOutput?: OnClosedOutput
  /** Gets the value of each argument, then the `Flags`, and then the parser of the command. */
  readonly run?: (context: Context, ...values: never[]) => Promise<void>
}
