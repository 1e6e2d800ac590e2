/**
 * The binary formats of Pinset.
 *
 * `pb` has the classes that protobufjs generates from `proto/*.proto`. They check no limits, so use them through
 * `createCodec`.
 */
export { FORMAT_VERSION, pinset as pb } from '../generated/messages.js'
export { declareCall } from './calls.ts'
export { createCodec, createPlainCodec, type MessageCodec, skipUnknownFields, type ValueOf } from './codec.ts'
export { countFields } from './count-fields.ts'
export { sentDiagnosis } from './diagnosis.ts'
export * as field from './fields.ts'
export { neededExtensionVersion, neededVersion } from './needed-version.ts'
export { stateMeta } from './state-meta.ts'
