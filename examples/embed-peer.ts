/** Runs a whole peer in this process, with its IPFS node and its HTTP API. Its data stays in `./my-peer`. */
import { createClient, DEFAULT_PIN_OPTIONS, initPeer, silentLogger, startPeer } from 'pinset'

// The first run creates the data directory, and a new cluster of one peer. Port 0 means any free port.
const directory = './my-peer'
await initPeer({ directory, ifMissing: true, listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0' })

// Pass `console` as the logger to see what the peer does.
const peer = await startPeer({ directory, logger: silentLogger })
try {
  await peer.cluster.ready()

  // The client adds files and pins them. `peer.cluster` changes and reads the pinset without HTTP.
  const client = createClient({ url: peer.api })
  for (const { path, cid } of await client.add([{ path: 'hello.txt', content: 'hello\n' }])) {
    console.log(`added ${cid.toString()} ${path}`)
    const { outcome } = await peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name: 'greeting' })
    if (outcome.kind !== 'pinned') throw new Error(`${path} was not renamed: ${outcome.kind}`)
  }
} finally {
  await peer.stop()
}
