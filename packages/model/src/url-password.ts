/** Replaces the password of a URL with `***`, for messages and logs. The URL need not be valid. Other texts stay as they are. */
export function hidePassword(text: string): string {
  return text.replace(/^(\w+:\/\/[^/:@]*:).*@/su, '$1***@')
}
