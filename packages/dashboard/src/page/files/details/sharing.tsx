/** Who gets the content of a name: its visibility, its domains, and links. */
import { type ContentVisibility, UNNAMED } from '@pinset/interface'
import { awaitsProvenance, isLoopback } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { client, cluster, notices, pins, session } from '../../app.ts'
import { copy } from '../../parts/copy.tsx'
import { DialogButton } from '../../parts/dialog.tsx'
import { Button } from '../../parts/elements.tsx'
import { useReading } from '../../parts/hooks.ts'
import { isAddressable, segmentsOf } from '../../state/place.ts'
import { DAY_MS, readable, reasonOf, timeText, titleOf } from '../../text.ts'
import { MakePrivate } from '../changes/make-private.tsx'
import { versionsToTarget } from '../changes/targets.tsx'
import { Publish, PublishedDomain } from './domains.tsx'
import type { VersionProps } from './versions.tsx'

export function Sharing({ place, shown, versions }: VersionProps): JSX.Element {
  const cid = shown.cid.toString()
  const { value: content } = useReading((signal) => client.visibility(cid, { signal }), { key: cid })
  const own = versions.filter(({ owner }) => owner === shown.owner)
  const isAllPrivate = own.every((each) => each.visibility === 'private' && each.nameVisibility !== 'public')

  return (
    <section class="panel card stack small" aria-labelledby="sharing-title">
      <h2 id="sharing-title">Sharing</h2>
      {content !== undefined && <p>{visibilityText(content, shown)}</p>}
      {pins.findDomains(shown).map((domain) => (
        <PublishedDomain key={domain.domain} {...domain} />
      ))}
      <p class="whole-cid cut soft" title={cid}>
        {cid}
      </p>
      <div class="actions row wraps">
        <Button label="Copy CID" look="small" onClick={() => copy(cid, 'CID copied')} />
        {session.may('admin') && shown.name !== UNNAMED && (
          <DialogButton label="Publish on a domain" form={<Publish name={shown.name} owner={shown.owner} />} />
        )}
        {session.may('pin') && !isAllPrivate && (
          <DialogButton label="Make private" form={<MakePrivate targets={[versionsToTarget(shown, versions)]} />} />
        )}
      </div>
      {session.may('read') && <CopyLink place={place} shown={shown} />}
    </section>
  )
}

function visibilityText({ visibility, reason }: ContentVisibility, shown: VersionProps['shown']): string {
  if (visibility === 'public') {
    const cause = reason === 'parent' ? ', because a public pin contains it' : ''
    return `Public: every IPFS node that knows the CID gets it${cause}.`
  }

  const text = awaitsProvenance(shown)
    ? 'Not public yet: it becomes public once all its content is known to come from outside.'
    : 'Private: it needs a token or a link.'
  if (!cluster.hasKubo.value) return text
  return `${text} But a machine with a Kubo gives it to every IPFS node that can reach it.`
}

const LIFETIMES = { 1: 'a day', 7: 'a week', 30: 'a month', 365: 'a year' }

/** The link opens only the file or folder that the browser shows. It also works for people who have no token. */
function CopyLink({ place, shown }: Pick<VersionProps, 'place' | 'shown'>): JSX.Element {
  const [days, setDays] = useState(7)
  const names = segmentsOf(place).filter(isAddressable)
  const title = readable(names.at(-1) ?? titleOf(shown))

  const copyLink = async (): Promise<void> => {
    const expireAtMs = Date.now() + days * DAY_MS
    const url = await client.link(shown, { path: names.join('/'), expireAtMs })
    copy(
      url,
      isLoopback(new URL(url).hostname)
        ? 'Link copied. It works only on this computer'
        : `Link copied. Whoever has it can see ${title} until ${timeText(expireAtMs)}`,
    )
  }

  return (
    <div class="actions row wraps">
      <Button
        label={`Copy link to ${title}`}
        look="small"
        onClick={() => void copyLink().catch((error: unknown) => notices.show(reasonOf(error)))}
      />
      <label class="soft">
        Whoever gets the link can see this for{' '}
        <select value={days} onChange={({ currentTarget }) => setDays(Number(currentTarget.value))}>
          {Object.entries(LIFETIMES).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </label>
    </div>
  )
}
