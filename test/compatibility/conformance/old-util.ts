/** The compliance suite needs these functions, which Node.js 23 has removed. */
import util from 'node:util'

Object.assign(util, {
  isFunction: (value: unknown) => typeof value === 'function',
  isNumber: (value: unknown) => typeof value === 'number',
  isObject: (value: unknown) => typeof value === 'object' && value !== null,
  isUndefined: (value: unknown) => value === undefined,
})
