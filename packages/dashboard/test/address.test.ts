import { describe, expect, it } from 'vitest'

import { ipfsAddressIn } from '../src/page/address.ts'

const CID = 'bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'

describe('ipfsAddressIn()', () => {
  it.each([
    [CID, CID],
    [` ${CID}\n`, CID],
    [`/ipfs/${CID}/`, CID],
    [`ipfs://${CID}/my%20album/1.jpg`, `/ipfs/${CID}/my album/1.jpg`],
    [`https://ipfs.io/ipfs/${CID}?download=true#top`, CID],
    [`http://${CID}.ipfs.localhost:9094/a/b.html`, `/ipfs/${CID}/a/b.html`],
    ['https://example.org/ipns/docs.ipfs.tech/install', '/ipns/docs.ipfs.tech/install'],
    ['ipfs/not a cid', undefined],
    ['holiday', undefined],
    ['', undefined],
  ])('finds the address in %j', (text, address) => {
    expect(ipfsAddressIn(text)).toBe(address)
  })
})
