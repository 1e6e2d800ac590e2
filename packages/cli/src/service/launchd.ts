/** The service on macOS. It is a daemon, because an agent runs only while its user is logged in. */
import { escapeXml, type Service, type ServiceInit, withRights } from './service.ts'

/** Describes the daemon, and installs nothing. */
export function launchdService({ name, user, home, program }: ServiceInit): Service {
  const file = `/Library/LaunchDaemons/${name}.plist`
  const log = `${home}/Library/Logs/${name}.log`

  const text = (value: string): string => `<string>${escapeXml(value)}</string>`
  const plist = `<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0"><dict>
  <key>Label</key>${text(name)}
  <key>UserName</key>${text(user)}
  <key>ProgramArguments</key><array>${program.map(text).join('')}</array>
  <key>RunAtLoad</key><true/>
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
  <key>ExitTimeOut</key><integer>90</integer>
  <key>SoftResourceLimits</key><dict><key>NumberOfFiles</key><integer>10240</integer></dict>
  <key>StandardErrorPath</key>${text(log)}
</dict></plist>
`

  return {
    name,
    file,
    definition: Buffer.from(plist),
    needsRoot: true,
    checkRights: [withRights({ needsRoot: true }, ['true'])],
    enable: [['launchctl', 'bootstrap', 'system', file]],
    disable: ['launchctl', 'bootout', `system/${name}`],
    isEnabled: ['launchctl', 'print', `system/${name}`],
    showLog: ['tail', log],
  }
}
