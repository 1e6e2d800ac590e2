/** Adds a peer that waits at a multiaddr. Only for administrators. */
import type { JSX } from 'preact'

import { client, notices } from '../app.ts'
import { type Field, Form } from '../parts/dialog.tsx'

export function AddMachine(): JSX.Element {
  return (
    <Form title="Add a machine by its address" action="Add the machine" run={add}>
      <p>
        Copy <code>cluster.key</code> from the data directory of a member to the new machine. There, run{' '}
        <code>pinset init --secret cluster.key</code> and <code>pinset start</code>. Then <code>pinset id</code> shows
        the address of the peer, usually with port 9096.
      </p>
      <label>
        Multiaddr of the new peer
        <input name="address" required placeholder="/ip4/192.0.2.7/tcp/9096" autocomplete="off" autocapitalize="off" />
      </label>
    </Form>
  )
}

async function add(field: Field): Promise<void> {
  const { id, name } = await client.addPeer(field('address'))
  notices.show(`${name || id} is a member now`)
}
