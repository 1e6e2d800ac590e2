export { refusal } from './refusal.ts'
export { part, textMap } from './parts.ts'
export { bool, bytes, cid, converted, fixed32, id, list, note, optional, sint, text, uint, word } from './types.ts'
