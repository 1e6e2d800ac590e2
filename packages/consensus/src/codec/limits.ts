/** Limits of the data in the log. */
import { FORMAT_VERSION } from '@pinset/protocol'

/** The highest operation version that this code can apply. Each peer tells it to the others in its member record. */
export const OPERATION_VERSION = FORMAT_VERSION
