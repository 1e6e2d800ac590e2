/** Talks to a running peer over its HTTP API: adds a file, reads it back, and removes its pin. */
import { createClient } from '@pinset/client'
import { text } from 'node:stream/consumers'

// A peer on another machine also needs the `token` of a user.
const client = createClient({ url: process.env['PINSET_API'] ?? 'http://127.0.0.1:9094' })

// When `add` resolves, a majority of the peers has the pin on disk. They copy the content afterwards.
const added = await client.add([{ path: 'hello.txt', content: 'hello\n' }])
for (const { path, cid } of added) console.log(`added ${cid.toString()} ${path}`)

// A CID may be a string. Pinning it again changes the options of its pin.
const cid = 'QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN'
const { revision } = await client.pin(cid, { name: 'greeting' })

// With `minRevision`, a read sees this change on any peer.
for await (const pin of client.pins({ name: 'greeting', minRevision: revision })) console.log(`pinned ${pin.name}`)

console.log(`content: ${JSON.stringify(await text(client.cat(cid)))}`)

await client.unpin(cid)
console.log('unpinned')
