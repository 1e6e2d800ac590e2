/** Mutants of "a name owns its settings". */
import type { Mutant } from './mutant.ts'

const machine = 'packages/consensus/src/machine'
const versions = 'packages/cluster/src/versions'
const lists = 'packages/cluster/src/pins/listed-names.ts'
const file = 'test/rules/name-settings.test.ts'

export const nameMutants: readonly Mutant[] = [
  {
    id: 'content-names-pin-goes-around-the-settings',
    file: `${machine}/name-table.ts`,
    find: 'return this.#row(given) === undefined',
    replace: 'return true',
    harm: 'A pin by CID or an import ignores that its name is private, published or has a retention.',
    test: { file, name: 'gives an unknown CID' },
  },
  {
    id: 'content-names-version-ignores-the-visibility',
    file: `${versions}/decide-version.ts`,
    find: 'settings?.visibility ?? ofEarlier',
    replace: 'ofEarlier',
    harm: 'The next upload takes a published site down.',
    test: { file, name: 'keeps a site up' },
  },
  {
    id: 'content-names-public-comes-from-an-old-version',
    file: `${versions}/decide-version.ts`,
    find: "earlier?.visibility === 'private' ? 'private' : undefined",
    replace: 'earlier && decidedVisibilityOf(earlier)',
    harm: 'An upload becomes public because an unrelated pin has its name.',
    test: { file, name: 'keeps its options to itself' },
  },
  {
    id: 'content-names-settings-outlive-the-name',
    file: `${machine}/name-table.ts`,
    find: 'const versions = known.versions + added',
    replace: 'const versions = Math.max(known.versions + added, 1)',
    harm: 'Other content gets a name that was public long ago, and is published.',
    test: { file, name: 'end with the last version' },
  },
  {
    id: 'content-names-settings-cover-unseen-versions',
    file: `${machine}/name-table.ts`,
    find: 'return !(getsRow && hasListChanged(',
    replace: 'return !(false && hasListChanged(',
    harm: 'A new retention covers pins that an import has added at the same moment.',
    test: { file: 'packages/consensus/test/machine/name-settings.test.ts' },
  },
  {
    id: 'content-names-adding-token-changes-settings',
    file: `${versions}/decide-version.ts`,
    find: 'if (onlyAdds && newest !== undefined) {',
    replace: 'if (false) {',
    harm: 'A stolen token publishes the later uploads of its owner, or removes old versions.',
    test: { file, name: 'stay for a token' },
  },
  {
    id: 'content-names-import-merges-unasked',
    file: lists,
    find: '} else if (this.#mayMerge(change, name, overfull.has(nameKey(name)))) {',
    replace: '} else if (true) {',
    harm: 'A domain serves another project, or the nightly upload removes imported pins.',
    test: { file, name: 'puts nothing under' },
  },
  {
    id: 'content-names-first-retention-covers-imports',
    file: `${versions}/retention.ts`,
    find: 'request.version === 0 &&',
    replace: 'false &&',
    harm: 'The first nightly upload removes imported pins.',
    test: { file, name: 'first retention' },
  },
  {
    id: 'content-names-import-empties-a-site',
    file: `${versions}/empty-version.ts`,
    find: "settings?.visibility === 'public'",
    replace: 'false',
    harm: 'A domain serves an empty folder.',
    test: { file, name: 'does not empty' },
  },
  {
    id: 'content-names-replace-changes-a-site',
    file: lists,
    find: "'public') return merge",
    replace: '"public") return merge || replace',
    harm: 'A domain serves another project.',
    test: { file, name: 'does not merge' },
  },
  {
    id: 'content-names-import-brings-a-retention',
    file: lists,
    find: 'limit: 1 })) === 0',
    replace: 'limit: 1 })) >= 0',
    harm: 'The retention of a list removes the versions that a name had before.',
    test: { file, name: 'brings no retention' },
  },
  {
    id: 'content-names-rename-forgets-the-settings',
    file: `${versions}/rename.ts`,
    find: 'isLast ? settings :',
    replace: 'isLast ? undefined :',
    harm: 'After a rename, the next upload takes the site down.',
    test: { file, name: 'moves versions' },
  },
  {
    id: 'content-names-rename-leaves-the-domains',
    file: `${machine}/apply-command.ts`,
    find: "if (outcome.kind === 'done') renameReferences",
    replace: 'if (false) renameReferences',
    harm: 'After a rename, a domain serves nothing.',
    test: { file, name: 'moves versions' },
  },
  {
    id: 'content-names-rename-joins-two-names',
    file: `${versions}/rename.ts`,
    find: 'ofNext?.renamedFrom !== name &&',
    replace: 'false &&',
    harm: 'The retention of one name removes the versions of another.',
    test: { file, name: 'name that is in use' },
  },
]
