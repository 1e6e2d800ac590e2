/** Mutants of "one upload is one version" and "removed content can come back". */
import type { Mutant } from './mutant.ts'

const UPLOADS = 'test/rules/uploads.test.ts'
const FULL_STORE = 'test/rules/full-store.test.ts'
const REMOVED = 'test/rules/removed.test.ts'
const UNDELETE = 'packages/cluster/src/removed/undelete.ts'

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
  {
    id: 'content-removed-is-not-remembered',
    file: 'packages/consensus/src/machine/apply-command.ts',
    find: 'if (removed.length === 0) return',
    replace: 'if (removed.length >= 0) return',
    harm: 'Nobody can find what was removed by mistake.',
    test: { file: REMOVED, name: 'is listed and comes back' },
  },
  {
    id: 'content-removed-is-listed-for-others',
    file: 'packages/api/src/access/owner-cluster.ts',
    find: '{ ...filter, owner: checkOwner(owned, filter?.owner) }',
    replace: 'filter',
    harm: 'A user sees the names and CIDs that others have removed.',
    test: { file: REMOVED, name: 'belongs to its owner' },
  },
  {
    id: 'content-removed-comes-back-public',
    file: UNDELETE,
    find: "visibility = 'private',",
    replace: "visibility = removed.visibility === 'public' ? 'public' : 'private',",
    harm: 'Content that was taken down becomes public again.',
    test: { file: REMOVED, name: 'only on request' },
  },
  {
    id: 'content-removed-ignores-the-retention',
    file: UNDELETE,
    find: 'if (keep === 0) return',
    replace: 'if (keep >= 0) return',
    harm: 'The next upload removes more than one version.',
    test: { file: REMOVED, name: 'pushes out no version' },
  },
  {
    id: 'content-removed-comes-back-without-content',
    file: UNDELETE,
    find: 'hasAll !== true',
    replace: 'hasAll === undefined',
    harm: 'The command reports success for files that are gone.',
    test: { file: REMOVED, name: 'content is gone' },
  },
  {
    id: 'content-upload-counts-shared-blocks-as-new',
    file: 'packages/api/src/upload/named-upload.ts',
    find: ' - (newest?.record.pin.bytes ?? 0)',
    replace: '',
    harm: 'A full store refuses a next version that fits.',
    test: { file: FULL_STORE, name: 'shares most' },
  },
  {
    id: 'content-upload-publishes-a-secret-root',
    file: 'packages/cluster/src/privacy/visibility-gate.ts',
    find: '[request.name, path]',
    replace: '[request.name]',
    harm: 'The folder .ssh becomes public under another name.',
    test: { file: 'test/rules/public.test.ts', name: 'at the top of an upload' },
  },
  {
    id: 'content-removed-versions-are-lost-to-another-folder',
    file: 'packages/cluster/src/versions/retention.ts',
    find: 'Boolean(given.source) && !settings?.source',
    replace: 'false',
    harm: 'The retention of another folder removes the versions that came back.',
    test: { file: REMOVED, name: 'of another folder' },
  },
]
