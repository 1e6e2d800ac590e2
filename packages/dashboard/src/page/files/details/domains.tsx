/** The domains of a name, and the dialog that adds one. */
import type { ListedRequest } from '@pinset/client'
import type { DomainStatus } from '@pinset/interface'
import { checkSite, type SiteCheck } from '@pinset/model'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

import { useApp } from '../../app.ts'
import { FormDialog } from '../../parts/forms.tsx'
import { withCode } from '../../parts/with-code.tsx'
import { allOf, readable, sentence, titleOf } from '../../text.ts'

export function PublishedDomain({
  status: { domain, served, problem },
}: {
  readonly status: DomainStatus
}): JSX.Element {
  const { session, pins, notices } = useApp()
  const [isAsking, setIsAsking] = useState(false)
  const address = useAddress(domain)
  const unpublish = async (): Promise<void> => {
    await session.client.unpublish(domain)
    notices.show(`${domain} is no longer published`)
    setIsAsking(false)
    pins.refresh()
  }
  return (
    <div class="domain">
      <p>
        <strong>
          {address === undefined || served === null ? (
            domain
          ) : (
            <a href={address} target="_blank" rel="noopener noreferrer">
              {domain}
            </a>
          )}
        </strong>
        <br />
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

/** Undefined: the name is only for this computer, and this machine has no public gateway. */
function useAddress(domain: string): string | undefined {
  const { status, peers } = useApp().cluster
  if (!domain.endsWith('.localhost')) return `https://${domain}/`
  const gateway = status.value === null ? undefined : peers.value.get(status.value.peerId)?.gateway
  return gateway === undefined ? gateway : `http://${domain}:${new URL(gateway).port || 80}/`
}

interface Props {
  /** The newest version, which will be served. */
  readonly newest: ListedRequest
}

export function PublishButton({ newest }: Props): JSX.Element {
  const [isAsking, setIsAsking] = useState(false)
  return (
    <>
      <button type="button" class="button small" onClick={() => setIsAsking(true)}>
        Publish on a domain
      </button>
      {isAsking && <PublishDialog newest={newest} onClose={() => setIsAsking(false)} />}
    </>
  )
}

function PublishDialog({ newest, onClose }: Props & { readonly onClose: () => void }): JSX.Element {
  const { session, pins, notices } = useApp()
  const { name, owner, cid } = newest
  const title = titleOf(newest)
  const [{ secrets, warning }, setCheck] = useState<SiteCheck>({ secrets: [], warning: '' })
  useEffect(() => {
    const wanted = new AbortController()
    const { signal } = wanted
    void checkSite(cid, session.client.list(cid, { signal })).then((check) => signal.aborted || setCheck(check))
    return () => wanted.abort()
  }, [cid.toString()])
  const run = async (field: (name: string) => string): Promise<void> => {
    const { domain } = await session.client.publish(name, { domain: field('domain'), owner })
    notices.show(`${title} is published as ${domain.domain}`)
    onClose()
    pins.refresh()
  }
  const action = secrets.length > 0 ? { label: 'Publish anyway', isDangerous: true, run } : { label: 'Publish', run }
  return (
    <FormDialog title={`Publish ${title}`} action={action} onClose={onClose}>
      <label>
        Domain
        <input name="domain" required placeholder="www.example.org" autocapitalize="off" spellcheck={false} />
      </label>
      <p class="soft">
        To try it on this machine, use <code>site.localhost</code>. Your own domain needs a DNS record, and a proxy for
        HTTPS in front of the public gateway (<code>api.gateway</code>).
      </p>
      <p>The newest version and all later ones become public. Everybody can read them, also over IPFS.</p>
      {secrets.length > 0 && (
        <p class="note note-warning">
          {title} contains {allOf(secrets.map((each) => readable(each)))}, which may have secrets.
        </p>
      )}
      {warning !== '' && (
        <p class="note note-warning">
          {title} {warning}.
        </p>
      )}
    </FormDialog>
  )
}
