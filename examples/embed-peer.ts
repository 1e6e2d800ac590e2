/** Runs a whole peer in this process, with its IPFS node and its HTTP API. Its data stays in `./my-peer`. */
import { existsSync } from 'node:fs'
import { DEFAULT_PIN_OPTIONS, initPeer, silentLogger, startPeer } from 'pinset'

// The first run creates the data directory, and a new cluster of one peer. Port 0 means any free port.
const directory = './my-peer'
if (!existsSync(`${directory}/config.json`))
  await initPeer({ directory, listen: ['/ip4/127.0.0.1/tcp/0'], api: '127.0.0.1:0' })

// Pass `console` as the logger to see what the peer does.
const peer = await startPeer({ directory, logger: silentLogger })
try {
  await peer.cluster.ready()

  // Unlike `add` of the client, this method only imports the content. `pin` keeps it.
  for await (const { path, cid } of peer.cluster.add([{ path: 'hello.txt', content: 'hello\n' }])) {
    const { outcome } = await peer.cluster.pin({ ...DEFAULT_PIN_OPTIONS, cid, name: path })
    if (outcome.kind !== 'pinned') throw new Error(`${path} was not pinned: ${outcome.kind}`)
    console.log(`added ${cid.toString()} ${path}`)
  }
} finally {
  await peer.stop()
}
