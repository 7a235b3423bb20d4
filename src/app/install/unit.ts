/** Generates a node's systemd unit, and defines the paths of an installation. */
import { exitCodes } from "../components/exit-codes.ts";
import { installedConfigPath, installedUnitPath } from "../config/data-directory/paths.ts";
import { quoteSystemdWord, systemdCommandLine, unitName } from "../config/systemd.ts";

export const installedFiles = { unit: installedUnitPath, config: installedConfigPath } as const;

/** These exist only while a node joins. They are on tmpfs, so the token never reaches a disk. */
export const joinFilePaths = {
  token: "/run/kubun/join-token",
  override: `/run/systemd/system/${unitName}.d/join.conf`,
} as const;

export interface UnitOptions {
  readonly binary: string;
  /** A node that has joined must never run `up`, which would create a new cluster on an empty disk. */
  readonly command: "up" | "join";
  readonly dataDirectory: string;
}

export function formatUnit({ binary, command, dataDirectory }: UnitOptions): string {
  return `# Written by "agent install". Settings of the node are in ${installedFiles.config}.
# To change this unit, use "systemctl edit kubun".
[Unit]
Description=kubun, Kubernetes in one binary
Wants=network-online.target
After=network-online.target docker.service containerd.service
RequiresMountsFor=${quoteSystemdWord(dataDirectory)}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=${commandLine(binary, command)}
# For HTTPS_PROXY and S3 credentials.
EnvironmentFile=-/etc/kubun/environment
SyslogIdentifier=kubun
Restart=on-failure
RestartSec=1
# The cluster has removed this node.
RestartPreventExitStatus=${exitCodes.removed}
# Pods outlive the agent: only the agent itself is stopped, and it manages its own cgroups.
KillMode=process
Delegate=yes
OOMPolicy=continue
# systemd-oomd ignores oom_score_adj.
ManagedOOMPreference=omit
LimitNOFILE=1048576
LimitNPROC=infinity
TasksMax=infinity

[Install]
WantedBy=multi-user.target
`;
}

/** Returns a drop-in that passes the peer and the token for a joining node's first start. */
export const formatJoinOverride = (binary: string, peer: string): string =>
  `[Service]\nExecStart=\nExecStart=${commandLine(binary, "join", peer, "--token-file", joinFilePaths.token)}\n`;

const commandLine = (...words: readonly string[]): string =>
  systemdCommandLine([...words, "--config", installedFiles.config]);

/** Returns the binary path from a unit written by `formatUnit`, or undefined for any other unit. */
export function unitBinaryPath(text: string): string | undefined {
  const [, quoted, plain] = /^# Written by "agent install".*^ExecStart=(?:("[^\n]*?[^\\]")|(\S+)) /ms.exec(text) ?? [];
  return plain ?? (quoted && (JSON.parse(quoted) as string).replaceAll("%%", "%"));
}
