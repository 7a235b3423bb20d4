/**
 * Makes systemd run `agent stop` at the start of a shutdown. The agent writes the unit below /run at each start, so
 * upgraded nodes and agents in the foreground have it too.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { errorMessage } from "#lib/base/index.ts";
import { makeDirectorySync, removeDurablySync, replaceFileSync } from "#lib/base/io.ts";
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "../components/component.ts";
import { agentCommand } from "../config/agent-command.ts";
import { isInSystemdNetns } from "../config/data-directory/data-disk.ts";
import { removeIfEmpty } from "../config/data-directory/ownership.ts";
import { hasKubelet } from "../config/features.ts";
import { totalShutdownMs } from "../config/flags/pod-flags.ts";
import type { NodeConfig } from "../config/node-config.ts";
import {
  hasSystemd,
  isServiceActive,
  quoteSystemdArgument,
  systemctl,
  systemdCommandLine,
  unitName,
} from "../config/systemd.ts";
import { isOnProbation } from "../probation/probation-protocol.ts";

export const shutdownUnit = defineHostComponent({
  name: "shutdown-unit",
  runsIn: "agent",
  isEnabled: (config) => hasKubelet(config) && config.runtime !== "simulated",
  start({ world, config }) {
    const state: { problem?: ComponentHealthResult } = {};
    // The path of a binary on probation is temporary.
    if (isOnProbation || !isSystemdHost()) return startedComponent(state);
    activate(config).catch((error: unknown) => {
      world.log.error("failed to activate the shutdown unit", { error });
      state.problem = {
        code: "ComponentUnhealthy",
        detail: `a reboot would not stop pods gracefully: ${errorMessage(error)}`,
        remedy: 'Fix the cause, and restart the agent. Until then, run "agent stop" before you reboot.',
      };
    });
    return startedComponent(state);
  },
  health: ({ problem }) => problem,
});

const name = "kubun-shutdown.service";
const unitPath = `/run/systemd/system/${name}`;
/**
 * These drop-ins order all mounts and scopes before the unit. Otherwise systemd would unmount `nofail` disks, and kill
 * login sessions and the containers of Docker and containerd, while pods are still stopping.
 */
const dropInPaths = ["mount", "scope"].map((type) => `/run/systemd/system/${type}.d/kubun-shutdown.conf`);

/** A node in other namespaces, as in `agent chaos`, must not take over the unit of the machine's own node. */
const isSystemdHost = (): boolean => process.getuid?.() === 0 && hasSystemd() && isInSystemdNetns();

async function activate(config: NodeConfig): Promise<void> {
  const files = [
    { path: unitPath, text: formatUnit(config) },
    ...dropInPaths.map((path) => ({ path, text: `[Unit]\nBefore=${name}\n` })),
  ];
  const changed = files.filter(({ path, text }) => !existsSync(path) || readFileSync(path, "utf8") !== text);
  for (const { path, text } of changed) {
    makeDirectorySync(dirname(path), 0o755);
    replaceFileSync(path, text, { mode: 0o644 });
  }
  if (changed.length > 0) await systemctl("daemon-reload");
  // The ordering is meant for the shutdown. The unit must be active before pods run, not at the end of the boot.
  await systemctl("start", "--job-mode=ignore-dependencies", name);
}

const stopArguments = (dataDirectory: string): string => ` stop --data-dir ${quoteSystemdArgument(dataDirectory)}\n`;

/** Units stop in reverse order, so everything in `After=` keeps running until the pods have stopped. */
function formatUnit({ dataDirectory, kubelet }: NodeConfig): string {
  const ownService = /\/([^/\n]+\.service)\b/.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1] ?? unitName;
  return `# Written by the agent at each start.
[Unit]
Description=kubun, graceful shutdown of pods
After=${ownService} multi-user.target network.target network-online.target remote-fs.target
After=docker.service containerd.service crio.service
IgnoreOnIsolate=yes
RefuseManualStop=yes

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=-/etc/kubun/environment
SyslogIdentifier=kubun-shutdown
# A backstop. The command has its own, shorter timeouts.
TimeoutStopSec=${Math.ceil(totalShutdownMs(kubelet.shutdownPeriods) / 1000) + 90}
ExecStop=${systemdCommandLine(agentCommand())}${stopArguments(dataDirectory)}`;
}

/** Does nothing unless the unit belongs to the node in `dataDirectory`. */
export async function removeShutdownUnit(dataDirectory: string): Promise<void> {
  if (!existsSync(unitPath) || !readFileSync(unitPath, "utf8").endsWith(stopArguments(dataDirectory))) return;
  if (!isSystemdHost()) return;
  for (const path of [...dropInPaths, unitPath]) removeDurablySync(path);
  for (const path of dropInPaths) removeIfEmpty(dirname(path));
  // Without its file, the unit can be stopped, and runs no command.
  await systemctl("daemon-reload");
  if (await isServiceActive(name)) await systemctl("stop", name);
}
