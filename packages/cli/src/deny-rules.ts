/**
 * What `pinset deny` loads on demand. A dynamic import of the whole package would pull code of the IPFS node into the
 * command; see findings/rolldown-runs-other-entry.sh.
 */
export { batchDenyRules, parseDenyRule, splitDenyLine } from '@pinset/dag'
