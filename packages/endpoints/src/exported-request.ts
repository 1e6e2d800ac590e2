import {
  type ExportedRequest,
  INTERNAL_OWNER,
  type NameSettings,
  type PinRecord,
  SHARD_OWNER,
  UNNUMBERED,
} from '@pinset/interface'
import { allocationsOf, listedSettings, nameKey, toPlacement } from '@pinset/model'
import * as z from 'zod/mini'

import { integer, peerIds, text, unixTime } from './fields.ts'
import { format, type Json, omitEmpty, optional, renamed } from './format.ts'
import { NAME_SETTINGS, OPTION_FIELDS, PIN, REQUEST_FIELDS } from './formats.ts'

/**
 * A line of an export: a pin of IPFS Cluster, which ignores the additional fields. They are missing if they are 0,
 * false or empty, except `owner`.
 */
export const EXPORTED_REQUEST: Json<ExportedRequest> = {
  ...format(
    renamed(
      {
        ...OPTION_FIELDS,
        timestamp: ['createdMs', unixTime],
        allocations: peerIds,
        owner: text,
        version: omitEmpty(integer, 0),
        name_settings: REQUEST_FIELDS.name_settings,
        partial: ['isPartial', omitEmpty(z.boolean(), false)],
        successor: optional(text),
        caused_by_keep: REQUEST_FIELDS.caused_by_keep,
        max_depth: optional(integer),
      },
      { shard_size: 0, type: 'pin', reference: null },
    ),
    'ExportedRequest',
  ),
  write(request) {
    const json = PIN.write({ ...request, placement: toPlacement(request), timestampMs: request.createdMs }) as Record<
      string,
      unknown
    >
    json['owner'] = request.owner
    if (request.version !== UNNUMBERED) json['version'] = request.version
    if (request.nameSettings !== undefined) json['name_settings'] = NAME_SETTINGS.write(request.nameSettings)
    if (request.isPartial) json['partial'] = true
    if (request.successor !== undefined) json['successor'] = request.successor
    if (request.causedByKeep !== undefined) json['caused_by_keep'] = request.causedByKeep
    return json
  },
}

/**
 * The lines of an export for one pin. Their order decides which name the pin has.
 *
 * @param settings - by `nameKey`.
 */
export function exportedRequests(
  { requests, pin }: PinRecord,
  settings: ReadonlyMap<string, NameSettings>,
): readonly ExportedRequest[] {
  const exported = requests.filter(({ owner }) => owner !== INTERNAL_OWNER && owner !== SHARD_OWNER)
  return exported.map((request) => ({
    ...request,
    allocations: allocationsOf(pin),
    nameSettings: listedSettings(settings.get(nameKey(request))),
  }))
}
