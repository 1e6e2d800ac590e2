export { cidKey } from '@pinset/model'
