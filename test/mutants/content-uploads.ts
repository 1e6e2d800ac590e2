/** Mutants of "one upload is one version" and "removed content can come back". */
import type { Mutant } from './mutant.ts'

const UPLOADS = 'test/rules/uploads.test.ts'
const FULL_STORE = 'test/rules/full-store.test.ts'

export const uploadMutants: readonly Mutant[] = [
  {
    id: 'content-upload-takes-a-placeholder-for-a-root',
    file: 'packages/dag/src/car-reader/car-reader.ts',
    find: '!root.equals(NO_ROOT)',
    replace: 'root !== NO_ROOT',
    harm: 'A part of a split CAR file becomes a version without content.',
    test: { file: UPLOADS, name: 'no version of a placeholder' },
  },
  {
    id: 'content-upload-makes-a-version-of-each-root',
    file: 'packages/api/src/rest/content.ts',
    find: 'const isOneVersion = !noPin &&',
    replace: 'const isOneVersion = noPin &&',
    harm: 'Retention removes all roots of an upload except the last.',
    test: { file: UPLOADS, name: 'one version for get' },
  },
  {
    id: 'content-upload-accepts-an-empty-version',
    file: 'packages/cluster/src/versions/empty-version.ts',
    find: 'options.allowEmpty === true || cid.equals(newest)',
    replace: "name !== ''",
    harm: 'A failed build replaces a site, and retention removes the last good version.',
    test: { file: UPLOADS, name: 'replaces no content' },
  },
  {
    id: 'content-gc-takes-removed-content-first',
    file: 'packages/ipfs-node/src/blockstore/collect-garbage.ts',
    find: 'id, NOT hadPin FROM',
    replace: 'id, 0 FROM',
    harm: 'Uploads without a pin push out the removed files of other users.',
    test: { file: FULL_STORE, name: 'never had a pin' },
  },
  {
    id: 'content-gc-evicts-for-a-refused-upload',
    file: 'packages/ipfs-node/src/blockstore/collect-garbage.ts',
    find: 'canFit ? 0 : Infinity',
    replace: 'canFit ? 0 : 0',
    harm: 'One upload that is too large deletes all removed files.',
    test: { file: FULL_STORE, name: 'cannot fit' },
  },
]
