/** The errors that both adapters give. */
import { IncompleteDagError, IpfsError, isErrorCode, StoppedError } from '@pinset/interface'
import { bytesText } from '@pinset/model'

export const NOT_FOUND = 'Check the CID, and whether a node that has the content is running.'

/** undici has the last three codes for a response that was cut off. */
const ENDED_CODES = new Set([
  'ECONNRESET',
  'EPIPE',
  'UND_ERR_SOCKET',
  'UND_ERR_RES_CONTENT_LENGTH_MISMATCH',
  'HPE_INVALID_EOF_STATE',
])

/** The node has not responded. So this error says nothing about the content of the call. */
export class NoResponseError extends IpfsError {}

export function unreachable(api: string, cause: NodeJS.ErrnoException): NoResponseError {
  const hasEnded = ENDED_CODES.has(cause.code ?? '')
  const why = hasEnded ? 'ended the connection' : `does not answer (${cause.code})`
  return new NoResponseError(`The IPFS node at ${api} ${why}. Is it running? The log of this peer may say more.`, {
    cause,
  })
}

/** The error for an idle timeout. `call` names the call and the node. */
export function silence(call: string, idleMs: number, hint = 'Does the node still work?'): NoResponseError {
  return new NoResponseError(`${call} got no answer for ${idleMs / 1000} s. ${hint}`)
}

export function stopped(): StoppedError {
  return new StoppedError('The connection to the IPFS node is closed, because this peer stops.')
}

export function noCluster(): IpfsError {
  return new IpfsError('This peer does not belong to a cluster yet; try again when it does.')
}

/** The error for an upload that lacks the block with this CID. */
export function incompleteDag(missing: string): IncompleteDagError {
  return new IncompleteDagError(
    `the content is incomplete: block ${missing} is missing. The other blocks are stored but not pinned; add a CAR file with the missing blocks and the same root`,
  )
}

/** Whether this is an error of a socket: its code is a text, and is not one of Pinset's codes. */
export function isConnectionError(error: unknown): error is NodeJS.ErrnoException {
  const { code } = error instanceof Error ? (error as NodeJS.ErrnoException) : {}
  return typeof code === 'string' && !isErrorCode(code)
}

/** Names a limit for people. */
export function limitText(bytes: number, setting = 'the setting ipfs.storageMax'): string {
  return `the storage limit of ${bytesText(bytes)} (${setting})`
}
