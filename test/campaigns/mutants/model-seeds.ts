/**
 * For each mutant, a seed with which the model alone finds it. A change of `test/simulation/model/steps.ts` gives the
 * seeds other steps. Then `npm run campaign -- mutants --model` searches again, and prints the new seeds.
 */
export const MODEL_SEEDS: Readonly<Record<string, number>> = {
  'content-names-pin-goes-around-the-settings': 2,
  'content-names-version-ignores-the-visibility': 2,
  'content-names-settings-outlive-the-name': 2,
  'content-names-import-merges-unasked': 2,
  'content-names-rename-forgets-the-settings': 2,
  'content-upload-takes-a-placeholder-for-a-root': 2,
  'content-upload-makes-a-version-of-each-root': 7,
  'content-upload-accepts-an-empty-version': 2,
  'content-public-name-publishes-private-cid': 2,
  'content-public-secrets-are-not-checked': 2,
  'content-public-dead-site-is-not-reported': 2,
  'content-removed-is-not-remembered': 2,
  'content-follow-owner-is-open': 2,
  'content-hold-is-missing': 4,
  'content-hold-serves-visitors': 4,
  'content-hold-serves-followers': 4,
  'content-hold-replaces-a-newer-record': 4,
  'content-follow-shares-its-name': 4,
  'content-follow-misses-a-restore': 14,
  'content-follow-evicts-without-need': 8,
  'content-follow-evicts-after-a-restore': 18,
  'content-follow-has-no-quota': 8,
  'content-follow-stops-at-a-denied-pin': 8,
  'content-follow-drops-the-path': 8,
  'content-follow-passes-on-the-newest-record': 8,
}
