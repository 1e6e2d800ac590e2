import type { RawResponse } from '../../../support/peers/index.ts'
import { type Model, type Name, ownerOf, type Pin } from '../model.ts'
import { type Choices, isResponsible, nameOf, type User } from '../steps.ts'
import type { World } from '../world.ts'

/** Each reason, and whether it applies. */
export type Reasons = Readonly<Record<string, boolean>>

/** One request, and what the model expects of it. Without a reason to refuse it, the request must succeed. */
export interface Plan {
  readonly mustRefuse?: Reasons
  /** The promises allow both responses. */
  readonly mayRefuse?: Reasons
  readonly send: () => Promise<RawResponse | void>
  /** Tells the model what was asked for. */
  readonly onSuccess?: (response: RawResponse | void) => void | Promise<void>
}

/** @returns undefined if the step has nothing to act on, such as a restore without a backup. */
export type Action = (world: World, choices: Choices) => Plan | undefined

export function lacksRightToAdd(user: User, name: Name): Reasons {
  return {
    'the user may only read': user === 'reader',
    'the name belongs to another user': !isResponsible(user, name),
    'the owner is reserved': ownerOf(name).includes(':'),
  }
}

export function lacksRightToChange(user: User, name: Name): Reasons {
  return { ...lacksRightToAdd(user, name), 'the user may only add': user === 'ci' }
}

export function chooseVersion(model: Model, choices: Choices): Pin | undefined {
  const versions = model.versions(nameOf(choices)).toReversed()
  return versions[choices.age % versions.length]
}

/** The choices as options of the REST API. */
export function settingsQuery({ visibility, keep, copies, allowSecrets }: Choices) {
  return { visibility, keep, replication: copies, 'allow-secrets': allowSecrets }
}
