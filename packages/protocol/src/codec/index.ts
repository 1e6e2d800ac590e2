export * as field from './field.ts'
export { choice, message, type Message } from './message.ts'
export { single } from './parts.ts'
export type { FieldType, RepeatedType, ValueOf } from './types.ts'
