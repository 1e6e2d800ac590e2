/** `pinset service` prints a unit file for systemd, with the paths of this program and of the data directory. */
import { realpathSync } from 'node:fs'
import { userInfo } from 'node:os'
import process from 'node:process'

import type { Command } from '../command.ts'

export const SERVICE: Command = {
  summary: 'Start the peer together with the machine',
  description: 'Print a unit file for systemd. With this file, the peer starts together with the machine.',
  examples: ['pinset service | sudo tee /etc/systemd/system/pinset.service', 'sudo systemctl enable --now pinset'],
  run: (context) => context.write(unitFile(context.directory)),
}

/** Node.js may be in the home directory, where systemd does not look for programs. */
function unitFile(directory: string): string {
  const program = [process.execPath, realpathSync(process.argv[1] ?? ''), 'start', '--data', directory]
  return `# Written by \`pinset service\`. Write it again when Node.js or the data directory has moved.

[Unit]
Description=Pinset
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
NotifyAccess=all
User=${userInfo().username}
ExecStart=${program.map((word) => quoted(word)).join(' ')}
SyslogIdentifier=pinset
Restart=on-failure
RestartSec=5s
# A peer that was off for long may need this time to catch up.
TimeoutStartSec=15min
# The peer stops its IPFS node itself.
KillMode=mixed
LimitNOFILE=65536
# With these settings, glibc returns freed memory to the system.
Environment=MALLOC_ARENA_MAX=1 MALLOC_MMAP_THRESHOLD_=131072

# The peer needs its data directory and the network, and nothing else.
CapabilityBoundingSet=
LockPersonality=yes
NoNewPrivileges=yes
PrivateDevices=yes
PrivateTmp=yes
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
SystemCallFilter=@system-service
UMask=0077

[Install]
WantedBy=multi-user.target
`
}

function quoted(word: string): string {
  return /^[\w/.@:+-]+$/u.test(word) ? word : `"${word.replaceAll(/["\\]/gu, String.raw`\$&`).replaceAll('%', '%%')}"`
}
