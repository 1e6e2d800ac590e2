import type { Diagnosis } from '@pinset/interface'

/** The membership stays as it is, and the same change would be refused again. */
export interface MembershipRefusal {
  readonly kind: 'refused'
  /** Decides the class of the caller's error. */
  readonly why:
    | 'unknown-peer'
    | 'unknown-invitation'
    | 'not-invited'
    | 'unfinished'
    | 'last-voter'
    | 'full'
    | 'other-database'
    | 'invalid'
  /** For people, without the program's advice. */
  readonly reason: string
  readonly diagnosis: Diagnosis | undefined
}

export function refused(why: MembershipRefusal['why'], reason: string, diagnosis?: Diagnosis): MembershipRefusal {
  return { kind: 'refused', why, reason, diagnosis }
}
