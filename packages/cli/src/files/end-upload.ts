import type { PinsetClient } from '@pinset/client'
import { carHeader } from '@pinset/dag'

/** Tells the peer that pins cover the blocks of all requests with this id. */
export async function endUpload(client: PinsetClient, uploadId: string): Promise<void> {
  await client.addCar([carHeader([])], { uploadId })
}
