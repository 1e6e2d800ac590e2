/** The kinds of local sockets. */

/**
 * A named pipe of Windows and an abstract socket of Linux end with their process. Only the user of this process and
 * administrators can write to a pipe.
 */
export function isFile(path: string): boolean {
  return !path.startsWith('\\\\.\\pipe\\') && !path.startsWith('\0')
}
