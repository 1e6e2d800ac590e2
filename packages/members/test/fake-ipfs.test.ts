import { describePins } from '../../ipfs-connector/test/conformance/pins.ts'
import { FakeIpfs } from './support/fake-ipfs.ts'
import { cidOf } from './support/samples.ts'

// The fake must behave like a real IPFS node. Otherwise the tests of the pin tracker prove nothing.
describePins('FakeIpfs', async () => {
  const connector = new FakeIpfs()
  return {
    connector,
    get missing() {
      connector.immediate = false
      return cidOf('missing')
    },
    store: async (text) => {
      connector.local.add(cidOf(text).toString())
      return cidOf(text)
    },
    pinAsUser: async (cid, mode) => void connector.foreign.set(cid.toString(), mode),
    close: async () => {},
  }
})
