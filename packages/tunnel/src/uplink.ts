import type { ProtocolTraffic, SendWindowGroup } from '@pinset/transport/internal'

import type { UploadLimit } from './upload-limit.ts'

/** What the legs of all tunnels of this peer share. */
export interface Uplink {
  readonly windowGroup: SendWindowGroup
  readonly limit: UploadLimit | undefined
  readonly traffic: ProtocolTraffic
}
