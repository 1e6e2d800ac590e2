/** Who gets the content of a name: its visibility, its domains, and links. */
import type { ListedRequest } from '@pinset/client'
import type { ContentVisibility } from '@pinset/interface'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { useApp } from '../../app.ts'
import { isAddressable, type Place } from '../../state/place.ts'
import { DAY_MS, readable, timeText, titleOf } from '../../text.ts'
import { linkTo } from '../links.ts'
import { PublishButton, PublishedDomain } from './domains.tsx'

interface Props {
  readonly place: Place
  readonly shown: ListedRequest
  readonly newest: ListedRequest
  /** Undefined: not known yet. */
  readonly content: ContentVisibility | undefined
}

export function Sharing({ place, shown, newest, content }: Props): JSX.Element {
  const app = useApp()
  const { session, pins, cluster } = app
  const hasKubo = [...cluster.peers.value.values()].some(({ ipfs }) => ipfs?.servesEverybody === true)
  const cid = shown.cid.toString()
  const domains = pins.domains.value.filter(({ name, owner }) => name === shown.name && owner === shown.owner)
  return (
    <section class="panel" aria-labelledby="sharing-title">
      <h2 id="sharing-title">Sharing</h2>
      {content !== undefined && (
        <p>
          {content.visibility === 'private'
            ? `Private: it needs a token or a link.${hasKubo ? ' But a machine with a Kubo gives it to every IPFS node that can reach it.' : ''}`
            : `Public: every IPFS node that knows the CID gets it${content.reason === 'parent' ? ', because a public pin contains it' : ''}.`}
        </p>
      )}
      {domains.map((domain) => (
        <PublishedDomain key={domain.domain} status={domain} />
      ))}
      <p class="whole-cid" title={cid}>
        {cid}
      </p>
      <div class="actions">
        <button type="button" class="button small" onClick={() => void app.copy(cid, 'CID copied')}>
          Copy CID
        </button>
        {session.isAdmin.value && shown.name !== '' && <PublishButton newest={newest} />}
      </div>
      {session.mayRead.value && <CopyLink place={place} shown={shown} />}
    </section>
  )
}

const LIFETIMES = { 1: 'a day', 7: 'a week', 30: 'a month', 365: 'a year' }

/** The link opens only the file or folder that the browser shows. It also works for people who have no token. */
function CopyLink({ place, shown }: Pick<Props, 'place' | 'shown'>): JSX.Element {
  const app = useApp()
  const [days, setDays] = useState(7)
  const names = [...place.path.split('/'), place.file].filter(isAddressable)
  const title = readable(names.at(-1) ?? titleOf(shown))
  const copy = (): void => {
    const expireAtMs = Date.now() + days * DAY_MS
    const content = { cid: shown.cid, path: names.join('/'), name: shown.name || shown.cid.toString() }
    void app.copy(
      linkTo(app.session, content, expireAtMs),
      /^(?:localhost|127\..*|\[::1\])$/u.test(location.hostname)
        ? 'Link copied. It works only on this computer'
        : `Link copied. Whoever has it can see ${title} until ${timeText(expireAtMs)}`,
    )
  }
  return (
    <div class="actions">
      <button type="button" class="button small" onClick={copy}>
        Copy link to {title}
      </button>
      {app.session.credentials.value !== null && (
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
      )}
    </div>
  )
}
