import type { CamelCase } from '@pinset/endpoints'

/** The values of the options in a table. `--dry-run` becomes `dryRun`, and `--no-pin` becomes `pin`. */
export type Flags<Table> = {
  readonly [Key in keyof Table as FlagName<Key>]?: FlagValue<Key, Table[Key]>
}

type FlagName<Key> = Key extends `${string}, ${infer Long}`
  ? FlagName<Long>
  : Key extends `${infer Flag} <${string}>`
    ? FlagName<Flag>
    : CamelCase<Key extends `--no-${infer Name}` ? Name : Key extends `--${infer Name}` ? Name : never, '-'>

type FlagValue<Key, Option> = Option extends { parse(...given: never[]): infer Value }
  ? Value
  : Option extends { readonly choices: readonly (infer Choice)[] }
    ? Choice
    : Key extends `${string}>`
      ? string
      : boolean
