/**
 * The advice for some failures depends on the program: a method, a command or a setting. The library then states
 * only the fact, and asks the program for the advice. The advice is added when the message is created, so it appears in
 * every error, log line and status that repeats the message.
 */

/** The code of each diagnosis, with the names of its facts. Codes never change. `@pinset/replica` explains them. */
export const DIAGNOSES = {
  // Addresses and connections.
  'port-in-use': ['address'],
  'port-forbidden': ['address'],
  'private-address': ['address', 'port'],
  'other-secret': ['address'],
  'split-cluster': ['recoveredPeerId', 'oldPeerId'],
  'copied-directory': ['peerId'],
  'other-database': ['peerId'],

  // Changes of the membership.
  'not-invited': ['name'],
  'invitation-ended': [],
  'unknown-invitation': ['invited'],
  'too-many-invitations': [],
  'secret-is-changing': [],
  'cluster-full': ['name'],
  'name-in-use': ['peerId', 'name'],
  'other-cluster': ['peerId', 'clusterId'],
  'other-epoch': ['peerId'],
  'last-voter': ['peerId'],
  'voter-needed': ['peerId'],

  // This peer takes no part.
  'single-address': [],
  'not-joined': [],
  removed: [],
  'left-behind': [],
  'members-silent': ['peerId'],
  halted: [],
  'states-disputed': [],
  'state-outvoted': [],

  // Lost data.
  'no-database': ['directory'],
  'older-directory': ['directory'],
  'log-damaged': ['directory'],
  'only-copy-damaged': ['directory'],
  'state-damaged': ['directory'],
  'waiting-for-snapshot': [],
  'no-snapshot': [],
  'removed-without-state': [],
} as const

/** Names a failure more exactly than the class of its error. */
export type DiagnosisCode = keyof typeof DIAGNOSES

/** A code with its facts, such as `{ code: 'last-voter', peerId }`. Each fact is a string. */
export type Diagnosis<Codes extends DiagnosisCode = DiagnosisCode> = {
  [Code in Codes]: { readonly code: Code } & { readonly [Fact in (typeof DIAGNOSES)[Code][number]]: string }
}[Codes]

/**
 * Tells the users of a program what to do. Advice that begins with a lowercase letter follows a semicolon; other advice
 * is a new sentence. Undefined: the message gets the code in brackets instead.
 */
export type Advise = (diagnosis: Diagnosis) => string | undefined

/** Returns the fact with the program's advice. */
export function explain(fact: string, diagnosis: Diagnosis, advise: Advise | undefined): string {
  try {
    const advice = advise?.(diagnosis)
    if (advice !== undefined) return /^\p{Ll}/u.test(advice) ? `${fact}; ${advice}` : `${fact}. ${advice}`
  } catch {
    // A mistake in the advice must not hide the failure, or keep a peer from halting.
  }
  return `${fact} [${diagnosis.code}]`
}

/** Creates an error that has the diagnosis, and whose message is the fact with the program's advice. */
export function diagnosedError<Kind extends Error>(
  ErrorClass: new (message: string, options: { readonly diagnosis: Diagnosis }) => Kind,
  fact: string,
  diagnosis: Diagnosis,
  advise: Advise | undefined,
): Kind {
  return new ErrorClass(explain(fact, diagnosis, advise), { diagnosis })
}
