/** The service on Windows is a scheduled task, because Node.js cannot respond to the service control manager. */
import { win32 } from 'node:path'

import { escapeXml, type Service, type ServiceInit } from './service.ts'

/** Describes the task, and installs nothing. */
export function windowsService({ name, user, home, program }: ServiceInit): Service {
  const base = win32.join(home, 'AppData', 'Local', 'pinset', name)
  // A final backslash, as in D:\, would escape the quote.
  const words = program.map((word) => `"${word.replace(/\\$/u, '\\\\')}"`)
  const line = `/d /s /c "${words.join(' ')} 2>>"${base}.log""`

  // S4U runs without a login, a window or a stored password. The repetition starts the peer again after a crash.
  const task = `<?xml version="1.0" encoding="UTF-16"?>
<Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <Triggers>
    <BootTrigger></BootTrigger>
    <TimeTrigger><Repetition><Interval>PT1M</Interval></Repetition><StartBoundary>2020-01-01T00:00:00</StartBoundary></TimeTrigger>
  </Triggers>
  <Principals><Principal id="User"><UserId>${escapeXml(user)}</UserId><LogonType>S4U</LogonType></Principal></Principals>
  <Settings>
    <MultipleInstancesPolicy>IgnoreNew</MultipleInstancesPolicy>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <ExecutionTimeLimit>PT0S</ExecutionTimeLimit>
    <Priority>4</Priority>
  </Settings>
  <Actions Context="User"><Exec><Command>cmd.exe</Command><Arguments>${escapeXml(line)}</Arguments></Exec></Actions>
</Task>
`

  return {
    name,
    file: `${base}.xml`,
    definition: Buffer.from(`\uFEFF${task}`, 'utf16le'),
    needsRoot: false,
    // This program runs only in the terminal of an administrator.
    checkRights: [['fltmc']],
    enable: [
      ['schtasks', '/create', '/f', '/tn', name, '/xml', `${base}.xml`],
      ['schtasks', '/run', '/tn', name],
    ],
    disable: ['schtasks', '/delete', '/f', '/tn', name],
    isEnabled: ['schtasks', '/query', '/tn', name],
    showLog: ['powershell', 'Get-Content', '-Tail', '10', `~/AppData/Local/pinset/${name}.log`],
  }
}
