/** Files that tests add to a cluster. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Page } from 'playwright-core'

/**
 * Writes files by their paths, and creates their folders.
 *
 * @returns `folder`.
 */
export function writeFiles(folder: string, files: Readonly<Record<string, string | Uint8Array>>): string {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), content)
  }
  return folder
}

/** One second as a WAV file: 8,000 samples of one byte. */
export function silence(): Buffer {
  const file = Buffer.alloc(44 + 8000, 128)
  file.write('RIFF....WAVEfmt ')
  file.write('data', 36)
  const fields = { 4: file.length - 8, 16: 16, 20: 0x1_0001, 24: 8000, 28: 8000, 32: 0x8_0001, 40: 8000 }
  for (const [at, value] of Object.entries(fields)) file.writeUInt32LE(value, Number(at))
  return file
}

/** Chromium records a WebM file of 320 by 180 pixels. */
export async function video(page: Page): Promise<Buffer> {
  const bytes = await page.evaluate(`new Promise((resolve) => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 })
    const timer = setInterval(() => canvas.getContext('2d').fillRect(0, 0, 320, 180), 20)
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' })
    const parts = []
    recorder.ondataavailable = ({ data }) => {
      if (data.size > 0 && parts.push(data) === 3) recorder.stop()
    }
    recorder.onstop = async () => {
      clearInterval(timer)
      resolve([...new Uint8Array(await new Blob(parts).arrayBuffer())])
    }
    recorder.start(100)
  })`)
  return Buffer.from(bytes as number[])
}
