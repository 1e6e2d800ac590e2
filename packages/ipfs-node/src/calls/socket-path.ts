/** The kinds of local sockets. */

/**
 * Whether the socket is a file, which stays after its process ends.
 *
 * A named pipe of Windows and an abstract socket of Linux end with their process. Only the user of this process and
 * administrators can write to a pipe.
 */
export function isFile(path: string): boolean {
  return !path.startsWith('\\\\.\\pipe\\') && !path.startsWith('\0')
}
