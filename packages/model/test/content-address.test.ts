import { describe, expect, it } from 'vitest'

import { parseContentAddress } from '../src/index.ts'

const CID = 'bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'

describe('parseContentAddress()', () => {
  it.each([
    [`/ipfs/${CID}//a/`, `/ipfs/${CID}/a`, undefined],
    [`/ipfs/${CID}/50%25?#`, `/ipfs/${CID}/50%25?#`, undefined],
    [`ipfs://${CID}/my%20album?x#y`, `/ipfs/${CID}/my album`, undefined],
    ['ipns://example.org', '/ipns/example.org', undefined],
    [`HTTPS://Example.org:443/ipfs/${CID}/%C3%BC?download=true`, `/ipfs/${CID}/ü`, 'https://example.org'],
    [`http://user:word@[::1]:8080/ipfs/${CID}/100%`, `/ipfs/${CID}/100%`, 'http://[::1]:8080'],
    [`https://gateway.ipfs.example/ipfs/${CID}`, `/ipfs/${CID}`, 'https://gateway.ipfs.example'],
    [`http://${CID}.ipfs.localhost:8080/ipfs/a`, `/ipfs/${CID}/ipfs/a`, 'http://localhost:8080'],
    ['https://my--site-example-org.ipns.example.net/a', '/ipns/my-site.example.org/a', 'https://example.net'],
  ])('reads %s', (text, path, gateway) => {
    const [, namespace, root] = path.split('/')
    expect(parseContentAddress(text)).toEqual({ namespace, root, path, gateway })
  })

  it.each(['', CID, '/ipfs/', 'https://', 'https://docs.ipfs.example/install', `ftp://example.org/ipfs/${CID}`])(
    'finds no address in %j',
    (text) => {
      expect(parseContentAddress(text)).toBeUndefined()
    },
  )
})
