/** The domains of a name, and the dialog that adds one. */
import type { DomainStatus } from '@pinset/endpoints'
import { NO_PROBLEM, type OwnedName, SecretFilesError } from '@pinset/interface'
import { checkWebsite } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, notices, pins, session } from '../../app.ts'
import { type Field, Form, openDialog } from '../../parts/dialog.tsx'
import { Button, withCode } from '../../parts/elements.tsx'
import { useReading } from '../../parts/hooks.ts'
import { readable, reasonOf, sentence } from '../../text.ts'

export function PublishedDomain({ domain, served, problem }: DomainStatus): JSX.Element {
  const address = findAddress(domain)
  const unpublish = async (): Promise<void> => {
    await client.unpublish(domain)
    notices.show(`${domain} is no longer published`)
    pins.refresh()
  }
  const question = (
    <Form title={`Unpublish ${domain}?`} action="Unpublish" isDangerous run={unpublish}>
      <p>Visitors of this domain will get an error. The versions stay pinned and public.</p>
    </Form>
  )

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
      {session.may('admin') && (
        <Button label="Unpublish" look="link" aria-label={`Unpublish ${domain}`} onClick={() => openDialog(question)} />
      )}
      {problem !== NO_PROBLEM && <p class="reason">{withCode(sentence(problem))}</p>}
    </div>
  )
}

/** The URL of a domain. Undefined: the domain is only for this computer, and this machine has no public gateway. */
function findAddress(domain: string): string | undefined {
  if (!domain.endsWith('.localhost')) return `https://${domain}/`

  const gateway = cluster.here.value && cluster.peers.value.get(cluster.here.value.peerId)?.gateway
  return gateway === undefined ? undefined : `http://${domain}:${new URL(gateway).port || 80}/`
}

export function Publish({ name, owner }: OwnedName): JSX.Element {
  const title = readable(name)
  // A new version may arrive while the dialog is open.
  const { value: warning } = useReading(async (signal) => {
    const [newest] = await Array.fromAsync(client.requests({ name, owner, limit: 1, signal }))
    return newest && (await checkWebsite(newest.cid, client.list(newest.cid, { signal })))
  })

  const publish = async (host: string, allowSecrets: boolean): Promise<void> => {
    const { domain } = await client.publish(name, { domain: host, owner, allowSecrets })
    notices.show(`${title} is published as ${domain.domain}`)
    pins.refresh()
  }

  const run = async (field: Field): Promise<void> => {
    try {
      await publish(field('domain'), false)
    } catch (error) {
      if (!(error instanceof SecretFilesError)) throw error
      openDialog(
        <Form
          title={`Publish ${title} anyway?`}
          action="Publish anyway"
          isDangerous
          run={() => publish(field('domain'), true)}
        >
          <p class="note is-warning">{reasonOf(error)}</p>
          <p>To keep such files private, cancel, and add the folder again without them.</p>
        </Form>,
      )
    }
  }

  return (
    <Form title={`Publish ${title}`} action="Publish" run={run}>
      <label>
        Domain
        <input name="domain" required placeholder="www.example.org" autocapitalize="off" spellcheck={false} />
      </label>
      <p class="soft">
        To try it on this machine, use <code>site.localhost</code>. Your own domain needs a DNS record, and a proxy for
        HTTPS in front of the public gateway (<code>api.gateway</code>).
      </p>
      <p>The newest version and all later ones become public. Everybody can read them, also over IPFS.</p>
      {warning !== undefined && (
        <p class="note is-warning">
          {title} {warning}.
        </p>
      )}
    </Form>
  )
}
