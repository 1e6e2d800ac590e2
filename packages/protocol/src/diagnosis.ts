/** The diagnosis of an error that goes to another peer. */
import { DIAGNOSES, type Diagnosis, type DiagnosisCode } from '@pinset/interface'

import * as field from './fields.ts'

const MAX_WORDS = 8

/**
 * The code, and then its facts in the order of `DIAGNOSES`. A newer release may send further codes and facts. They are
 * dropped, because the message of the error says the same.
 */
export const sentDiagnosis = field
  .mapped(field.list(field.note(2048), MAX_WORDS), { encode: diagnosisToWords, decode: wordsToDiagnosis })
  .optional()

function diagnosisToWords(diagnosis: Diagnosis | undefined): readonly string[] {
  if (diagnosis === undefined) return []

  const facts: Readonly<Record<string, string>> = diagnosis
  return [diagnosis.code, ...DIAGNOSES[diagnosis.code].map((name) => facts[name] ?? '')]
}

function wordsToDiagnosis([code = '', ...values]: readonly string[]): Diagnosis | undefined {
  if (!Object.hasOwn(DIAGNOSES, code)) return undefined

  const names = DIAGNOSES[code as DiagnosisCode]
  if (values.length < names.length) return undefined
  return { code, ...Object.fromEntries(names.map((name, at) => [name, values[at]])) } as Diagnosis
}
