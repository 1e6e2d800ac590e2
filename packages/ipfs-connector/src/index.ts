/** Controls an IPFS node through Kubo's RPC API. */
export { KuboConnector } from './kubo-connector.ts'
export type { KuboConnectorInit } from './kubo-connector.ts'
export { boundaryOf, type Part, multipartParts } from './uploads/multipart.ts'
export { entryOfPart, parsePartHead, type PartHead } from './uploads/part-head.ts'
export { ResponseStream } from './response-stream.ts'
export { bodyArguments } from './commands/body-arguments.ts'
export { createCidFormat, type FormatCid, parseAnyCid } from './commands/cid-base.ts'
export { effectiveOptions } from './commands/kubo-options.ts'
