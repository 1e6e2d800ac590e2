/** The source of `pinset state import --from`. The command reads it, so the peer needs neither its token nor a way to reach it. */
import { bytesText, countText, numberText } from '@pinset/model'
import { copyContent, type Destination, openSource, type PinToCopy, type Source } from '@pinset/sources'

import { refusal } from '../command-error.ts'
import type { Context } from '../context.ts'
import { someOf } from '../options/names.ts'
import { tokenFrom } from '../options/secrets.ts'

export interface RemoteSource extends Source {
  /** Copies the content of recorded pins. @returns an error if the source lacks some of it. */
  copy(pins: readonly PinToCopy[]): Promise<Error | undefined>
}

export async function openRemoteSource(context: Context, url: string, tokenFile?: string): Promise<RemoteSource> {
  const { client, progress, signal } = context
  const token = await tokenFrom(tokenFile, context.io)
  const onPause = (pauseMs: number): void => progress.show(`the source is busy; waiting ${Math.ceil(pauseMs / 1000)} s`)
  const source = await openSource(url, { token, onPause, signal })
  context.note(`reading the pins of ${source.title}`)
  const destination: Destination = { ...client, store: async (car) => await client.addCar(car, { noPin: true }) }
  return {
    ...source,
    async copy(pins) {
      const { bytes, failures } = await copyContent(source, pins, destination, (done) =>
        progress.show(
          `copied ${bytesText(done.bytes)}, and ${numberText(done.pins)} of ${countText(pins.length, 'pin')}`,
        ),
      ).catch((error: unknown) => {
        context.note('the content is not complete; to continue, run the same command again')
        throw error
      })
      progress.remove()
      if (bytes > 0) context.note(`copied ${bytesText(bytes)}`)
      for (const line of someOf([...failures].map(([cid, reason]) => `${cid}: ${reason}`))) context.note(line)
      if (failures.size === 0) return undefined
      return refusal(
        `cannot copy ${countText(failures.size, 'pin')}; the peers keep searching, and --origin names another place`,
      )
    },
  }
}
