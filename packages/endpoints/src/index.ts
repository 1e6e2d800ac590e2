/**
 * The endpoints of the HTTP API: their paths, options and formats. Server, client and documentation use the same
 * declarations.
 */
export { chosenUnixfsOptions, UNIXFS_OPTIONS } from './options/add-options.ts'
export * from './declare.ts'
export { type CamelCase, type Format, type Json } from './format.ts'
export * from './formats.ts'
export * from './exported-request.ts'
export * from './listed-pin.ts'
export * from './open-api.ts'
export * from './own-formats.ts'
export * from './parameter.ts'
export * from './peer-formats.ts'
export * from './options/pin-options.ts'
export * from './routes/pinning-service.ts'
export * from './routes/rest-cluster.ts'
export * from './routes/rest-sharing.ts'
export * from './routes/rest-users.ts'
export * from './routes/rest-requests.ts'
export * from './routes/rest.ts'
export * from './signed-path.ts'
export * from './status-filter.ts'
export * from './values.ts'
