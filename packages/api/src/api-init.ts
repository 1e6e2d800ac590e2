/** The settings of an HTTP API, with their defaults. */

/** Paths of PEM files. */
export interface TlsFiles {
  /** The certificate, and after it the certificates of the authorities that have signed it. */
  readonly cert: string
  readonly key: string
}

export const API_DEFAULTS = {
  host: '127.0.0.1',
  /** 0: any free port. */
  port: 9094,
  /** Names of this machine, besides `localhost`. Programs that use another name need credentials. */
  hostNames: [] as readonly string[],
  /** Refuse requests without credentials. A listener that other machines can reach always does this. */
  requireLogin: false,
  /** Null: no encryption. */
  tls: null as TlsFiles | null,
  /** How often to look for a renewed certificate. */
  certificateCheckMs: 10_000,
  /** Origins of web pages that may use the API, such as `https://app.example.org`. */
  corsOrigins: [] as readonly string[],
  /**
   * The rate limit of each user, averaged over ten seconds. More requests get the status 429. Requests that need no
   * credentials, and have none, are not limited.
   */
  maxRequestsPerSecond: 1000,
  /** Gives the URL with which links begin. Empty: links use the URL of the API. */
  linkUrl: (): string => '',
  /** The directory of the built web page. Null: there is no page. */
  page: null as URL | null,
  /**
   * Requests at the same time. More requests get the status 503. `Shares` divides this limit and the next four between
   * the callers.
   */
  maxConcurrentRequests: 1024,
  /** Lists of pins that are sent at the same time. Each keeps a view of the pinset and some megabytes. */
  maxConcurrentLists: 16,
  /** Files that are sent at the same time. */
  maxConcurrentFiles: 64,
  /** Uploads that are received at the same time. */
  maxConcurrentUploads: 256,
  /** Clients that watch the events at the same time. They do not count as requests. */
  maxConcurrentEventStreams: 1000,
  /** At this limit, the server closes a silent connection. */
  maxConnections: 2048,
  /** Time to send the headers of a request. The connection is closed after at most twice this time. */
  headersMs: 15_000,
  /** After a refusal, time for the client to stop sending before its connection is closed. */
  lingerMs: 5000,
  /** Size of a body that is not an upload. */
  maxBodyBytes: 65_536,
  maxUploadParts: 1_000_000,
  maxUploadBytes: 2 ** 40,
  /** An upload fails after this time without data. */
  uploadIdleMs: 60_000,
  /** A client that has read nothing for this time loses its connection if its slot in a limit is needed. */
  slowReaderMs: 30_000,
  /** After this time, the client loses its connection in any case. */
  maxReaderPauseMs: 3_600_000,
  /** After this time without output, the response to an upload gets an empty line. */
  heartbeatMs: 10_000,
  /** Time for a request that is not a stream. */
  deadlineMs: 60_000,
  /** Time for the IPFS node to find the first bytes of some content. */
  findContentMs: 30_000,
  /** Time for running requests to finish when the API stops. */
  stopGraceMs: 2000,
}

/** All settings, with defaults for the missing ones. */
export type ApiSettings = Readonly<typeof API_DEFAULTS>

/** The settings that differ from `API_DEFAULTS`. */
export type ApiInit = Partial<ApiSettings>
