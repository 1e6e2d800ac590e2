/** The service on Linux: a unit of the system, or a unit of the user that also runs without a login ("lingering"). */
import { existsSync } from 'node:fs'

import { type Service, type ServiceInit, withRights } from './service.ts'

/** Only units of the system can have these limits. */
const SANDBOX = `# The peer needs its data directory and the network, and nothing else.
CapabilityBoundingSet=
LockPersonality=yes
NoNewPrivileges=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectSystem=full
RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallErrorNumber=EPERM
SystemCallFilter=@system-service`

/** The best service first. The last one asks for a password, which sudo does even if the user may not use sudo. */
export function systemdServices(init: ServiceInit): readonly Service[] {
  const system = createService(init, 'system')
  if (init.user === 'root') return [system]

  const linger = existsSync(`/var/lib/systemd/linger/${init.user}`)
    ? []
    : [['loginctl', '--no-ask-password', 'enable-linger', init.user]]
  const user = { ...createService(init, 'user'), checkRights: [['systemctl', '--user', 'show-environment'], ...linger] }
  return [{ ...system, checkRights: [['sudo', '-n', 'true']] }, user, system]
}

function createService(init: ServiceInit, scope: 'system' | 'user'): Service {
  const needsRoot = scope === 'system'
  const { name, home } = init
  const unit = `${name}.service`
  const systemctl = (...words: string[]): string[] => ['systemctl', ...(needsRoot ? [] : ['--user']), ...words, unit]

  return {
    name,
    file: `${needsRoot ? '/etc/systemd/system' : `${home}/.config/systemd/user`}/${unit}`,
    definition: Buffer.from(unitFile(init, needsRoot)),
    needsRoot,
    checkRights: [withRights({ needsRoot }, ['true'])],
    enable: [systemctl('enable'), systemctl('start')],
    disable: systemctl('disable', '--now'),
    forget: systemctl('reset-failed'),
    isEnabled: systemctl('is-enabled'),
    showLog: ['journalctl', '-q', '-n', '10', '-t', name],
  }
}

function unitFile({ name, user, program }: ServiceInit, isSystem: boolean): string {
  const usesTmp = program.some((word) => /^(?:\/var)?\/tmp\//u.test(word))
  return `# \`pinset up\` replaces this file. Make your changes with \`systemctl edit\`.

[Unit]
Description=Pinset
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
NotifyAccess=all
ExecStart=${program.map((word) => quoted(word)).join(' ')}
SyslogIdentifier=${name}
Restart=on-failure
RestartSec=5s
# A peer that was off for long may need this time to catch up.
TimeoutStartSec=15min
# The peer stops its IPFS node itself.
KillMode=mixed
LimitNOFILE=65536
# With these settings, glibc returns freed memory to the system.
Environment=MALLOC_ARENA_MAX=1 MALLOC_MMAP_THRESHOLD_=131072
UMask=0077
${isSystem ? `User=${user}\n${SANDBOX}\nPrivateTmp=${!usesTmp}\n` : ''}
[Install]
WantedBy=${isSystem ? 'multi-user' : 'default'}.target
`
}

/** systemd knows the escapes of JSON, and expands % and $. */
function quoted(word: string): string {
  return JSON.stringify(word).replaceAll(/[%$]/gu, '$&$&')
}
