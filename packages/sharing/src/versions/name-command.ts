import { ADMIN_OWNER, type OwnedName } from '@pinset/interface'

/**
 * A command for a message, in backquotes. The peer does not know the shell of the reader, so a name that needs quotes
 * becomes a placeholder.
 */
export function nameCommand(command: string, { owner, name }: OwnedName, ...rest: readonly string[]): string {
  const option = owner === ADMIN_OWNER ? [] : ['--owner', isPlainWord(owner) ? owner : 'OWNER']
  return `\`${['pinset', command, isPlainWord(name) ? name : 'NAME', ...rest, ...option].join(' ')}\``
}

function isPlainWord(text: string): boolean {
  return /^\w[\w.:/-]{0,63}$/u.test(text)
}
