/** A small file has its date in its only block. So a version with new dates stores all small files again. */

import { waitBriefly } from '@pinset/resources'
import { diffTrees } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import type { Context } from '../context.ts'
import { runningSource } from '../files/content-source.ts'

/** The comparison is only for a hint, so it looks at a sample. */
const SAMPLE_FILES = 32
const SAMPLE_MS = 5000

/** Names `--no-preserve` if most of the first changed files have the same content in both versions. Never fails. */
export async function noteNewDates(context: Context, before: CID, after: CID): Promise<void> {
  using source = runningSource(context.client, SAMPLE_MS)
  const toTree = (cid: CID): Parameters<typeof diffTrees>[0] => ({ cid, getBlock: source.reader(cid) })

  let files = 0
  let redated = 0
  const compare = async (): Promise<void> => {
    for await (const { kind } of diffTrees(toTree(before), toTree(after))) {
      if (kind === 'attributes') redated += 1
      files += 1
      if (files === SAMPLE_FILES) return
    }
  }
  await waitBriefly(
    compare().catch(() => {}),
    SAMPLE_MS,
  )

  if (redated > SAMPLE_FILES / 2) {
    context.note(
      'many files differ only in their date or permissions, so small files are stored again; with --no-preserve, later versions share them',
    )
  }
}
