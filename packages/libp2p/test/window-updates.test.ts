import type { MessageStream } from '@libp2p/interface'
import { describe, expect, it } from 'vitest'

import { deferWindowUpdates } from '../src/patches/window-updates.ts'

const WINDOW_BYTES = 1000
const DATA = 0
const UPDATE = 1
const FIN = 4

/** A frame of yamux without its data. */
function header(type: number, flags: number, stream: number, length: number): Uint8Array {
  const bytes = Buffer.alloc(12)
  bytes[1] = type
  bytes.writeUInt16BE(flags, 2)
  bytes.writeUInt32BE(stream, 4)
  bytes.writeUInt32BE(length, 8)
  return bytes
}

function connect() {
  const sent: string[] = []
  const connection = {
    send: (frame: Buffer) => {
      sent.push([frame[1], frame.readUInt16BE(2), frame.readUInt32BE(4), frame.readUInt32BE(8)].join(' '))
      return true
    },
  } as unknown as MessageStream
  deferWindowUpdates(connection, WINDOW_BYTES)
  return { connection, sent }
}

describe('deferWindowUpdates', () => {
  it('sends one update when half of the window is used, with all that was held back, stream by stream', () => {
    const { connection, sent } = connect()
    for (let count = 0; count < 5; count += 1) {
      connection.send(header(UPDATE, 0, 1, 150))
      connection.send(header(UPDATE, 0, 2, 50))
    }
    expect(sent).toEqual(['1 0 1 600'])
  })

  it('sends what it has held back, and holds nothing more, once a frame comes in parts', () => {
    const { connection, sent } = connect()
    connection.send(header(UPDATE, 0, 1, 30))
    connection.send(header(DATA, 0, 1, 12))
    connection.send(header(UPDATE, 0, 1, 40))
    expect(sent).toEqual(['1 0 1 30', '0 0 1 12', '1 0 1 40'])
  })

  it('sends everything else as it is, and an end of the stream at once', () => {
    const { connection, sent } = connect()
    connection.send(header(DATA, 0, 1, 0))
    connection.send(header(UPDATE, 0, 1, 30))
    connection.send(header(UPDATE, FIN, 1, 0))
    connection.send(header(UPDATE, 0, 1, 30))
    expect(sent).toEqual(['0 0 1 0', '1 4 1 30'])
  })
})
