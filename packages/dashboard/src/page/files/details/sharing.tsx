/** Who gets the content of a name: its visibility, its domains, and links. */
import type { ListedRequest } from '@pinset/client'
import type { DomainStatus, Pin } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'

import { useApp } from '../../app.ts'
import { FormDialog } from '../../parts/forms.tsx'
import { withCode } from '../../parts/with-code.tsx'
import { DAY_MS, readable, sentence, timeText, titleOf } from '../../text.ts'
import { linkTo } from '../links.ts'
import { isAddressable, type Place } from '../place.ts'

interface Props {
  readonly place: Place
  readonly shown: ListedRequest
  /** Undefined: not known yet. */
  readonly pin: Pin | undefined
}

export function Sharing({ place, shown, pin }: Props): JSX.Element {
  const app = useApp()
  const { session, pins } = app
  const cid = shown.cid.toString()
  const domains = pins.domains.value.filter(({ name, owner }) => name === shown.name && owner === shown.owner)
  return (
    <section class="panel" aria-labelledby="sharing-title">
      <h2 id="sharing-title">Sharing</h2>
      {pin !== undefined && (
        <p>
          {visibilityOf(pin) === 'private'
            ? 'Private: it needs a token or a link.'
            : 'Public: every IPFS node that knows the CID gets it.'}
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
        {session.isAdmin.value && shown.name !== '' && <PublishButton shown={shown} />}
      </div>
      {session.mayRead.value && <CopyLink place={place} shown={shown} />}
    </section>
  )
}

function PublishedDomain({ status: { domain, served, problem } }: { readonly status: DomainStatus }): JSX.Element {
  const { session, pins, notices } = useApp()
  const [isAsking, setIsAsking] = useState(false)
  const unpublish = async (): Promise<void> => {
    await session.client.unpublish(domain)
    notices.show(`${domain} is no longer published`)
    setIsAsking(false)
    pins.refresh()
  }
  return (
    <div class="domain">
      <p>
        <strong>{domain}</strong>{' '}
        <span class="soft">{served === null ? 'is not served' : `serves version ${served.version}`}</span>
      </p>
      {session.isAdmin.value && (
        <button type="button" class="link" aria-label={`Unpublish ${domain}`} onClick={() => setIsAsking(true)}>
          Unpublish
        </button>
      )}
      {problem !== '' && <p class="reason">{withCode(sentence(problem))}</p>}
      {isAsking && (
        <FormDialog
          title={`Unpublish ${domain}?`}
          action={{ label: 'Unpublish', isDangerous: true, run: unpublish }}
          onClose={() => setIsAsking(false)}
        >
          <p>Visitors of this domain will get an error. The versions stay pinned and public.</p>
        </FormDialog>
      )}
    </div>
  )
}

function PublishButton({ shown }: Pick<Props, 'shown'>): JSX.Element {
  const { session, pins, notices } = useApp()
  const [isAsking, setIsAsking] = useState(false)
  const { name, owner } = shown
  const publish = async (field: (name: string) => string): Promise<void> => {
    const { domain } = await session.client.publish(name, { domain: field('domain'), owner })
    notices.show(`${titleOf(shown)} is published as ${domain.domain}`)
    setIsAsking(false)
    pins.refresh()
  }
  return (
    <>
      <button type="button" class="button small" onClick={() => setIsAsking(true)}>
        Publish on a domain
      </button>
      {isAsking && (
        <FormDialog
          title={`Publish ${titleOf(shown)}`}
          action={{ label: 'Publish', run: publish }}
          onClose={() => setIsAsking(false)}
        >
          <label>
            Domain
            <input name="domain" required placeholder="www.example.org" autocapitalize="off" spellcheck={false} />
          </label>
          <p>The newest version and all later ones become public. Everybody can read them, also over IPFS.</p>
          <p class="soft">
            The domain must lead to the public gateway of a machine: its setting <code>api.gateway</code>.
          </p>
        </FormDialog>
      )}
    </>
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
