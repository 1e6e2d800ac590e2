/** Publishes a list of pins and follows it, for the tests and the benchmark. */
import { type SpawnedCluster, type SpawnedPeer, until } from './spawned-cluster.ts'

/**
 * Adds a public file of one raw block.
 *
 * @returns its CID.
 */
export async function addText(peer: SpawnedPeer, text: string, query = ''): Promise<string> {
  const body = new FormData()
  body.append('file', new Blob([text]))
  const options = new URLSearchParams({
    'cid-version': '1',
    visibility: 'public',
    ...Object.fromEntries(new URLSearchParams(query)),
  })
  const response = await (await peer.fetch(`/add?${options}`, { method: 'POST', body })).text()
  const cid = /"cid":"(\w+)"/u.exec(response)?.[1]
  if (cid === undefined) throw new Error(response)
  return cid
}

/** @returns the IPNS key of the list. */
export async function publishList(peer: SpawnedPeer): Promise<string> {
  return /\/ipns\/(\w+)/u.exec(await peer.must('publish', '--pinset'))?.[1] ?? ''
}

/** Starts a peer that is a cluster of its own. Its follow has the name `maps`, and polls each second by default. */
export async function startVolunteer(
  owner: SpawnedCluster,
  source: SpawnedPeer,
  key: string,
  ...flags: string[]
): Promise<SpawnedPeer> {
  const peer = await owner.add([])
  const url = `${source.runFile.gateway}/ipns/${key}`
  await until('the source has a record', async () => (await fetch(`${url}?format=ipns-record`)).ok)
  await peer.must('follow', url, '--name', 'maps', '--every', '1s', '--keep', '1s', ...flags)
  return peer
}
