/** `agent install`: installs a node as a systemd service. */
import {
  dataPaths,
  loadInstallModule,
  type NodeComposition,
  type NodeConfig,
  type NodeSettings,
  readNodeFile,
} from "#app/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { isOnPath } from "../../output/text.ts";
import { nodeFlags, nodeSettingsOf } from "../../program/node-flags.ts";
import { type CommandDefinition, defineCommand } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { readJoinToken } from "./join-token.ts";

const syntax = defineCommand(
  "install",
  "install a node as a service that starts at boot",
  "Check this machine, copy this binary to /usr/local/bin as agent with a kubun symlink, save the flags in " +
    "/etc/kubun/config.yaml, and start a node as the systemd service kubun. Running it again applies only the " +
    "differences, and pods keep running.",
)
  .option("--join <peer[:port]>", "join the cluster that this peer belongs to, instead of creating one")
  .option("--bin-dir <dir>", "directory for the binary (default: /usr/local/bin)")
  .option("--no-check", "install even if agent check finds a problem")
  .with(nodeFlags(["joining", "node", "addresses", "resources", "pods", "cluster", "store", "access", "audit"]))
  .examples("sudo dist/agent install", "sudo dist/agent install --join 10.0.0.5 --token-file token")
  .needsLinux();

export function installCommand(composition: NodeComposition, isMachineFit?: IsMachineFit): CommandDefinition {
  return syntax.runs("non-destructive", (io, options) =>
    installNode(io, composition, {
      settings: nodeSettingsOf(options),
      peer: options.join,
      binDirectory: options.binDir,
      isMachineFit: options.check ? isMachineFit : undefined,
    }),
  );
}

/** Prints the machine checks. Returns false if a node would not work on this machine. */
type IsMachineFit = (io: Io, config: NodeConfig, peer: string | undefined) => Promise<boolean>;

interface InstallRequest {
  readonly settings: NodeSettings;
  /** Any node of the cluster to join. */
  readonly peer?: string | undefined;
  readonly binDirectory?: string | undefined;
  /** If absent, the machine is not checked. */
  readonly isMachineFit?: IsMachineFit | undefined;
}

/** Returns the exit code. */
export async function installNode(
  io: Io,
  composition: NodeComposition,
  { settings, peer, binDirectory, isMachineFit }: InstallRequest,
): Promise<number> {
  const installer = await loadInstallModule();
  const token = readJoinToken(installer.resolveGivenConfig(settings));
  const installation = await installer.planInstallation({ settings, peer, token, binDirectory, warn: io.error });
  const { config, binary, joining } = installation;
  await composition.checkConfig(config);
  if (isMachineFit && !(await isMachineFit(io, config, joining?.peer))) {
    io.error("Nothing was installed. Fix the failed checks, or pass --no-check.\n");
    return 1;
  }
  const isChanged = await withProgress(io, "installing", ({ update }) =>
    installer.install(installation, update, io.error),
  );
  if (await installer.isWaitingForConversions(config)) {
    io.out(
      "kubun is installed, and has converted this node's data. It starts once a majority of the servers have too.\n",
    );
    io.out("Next, run the same command on the other nodes.\n");
    return 0;
  }
  const isWorker = readNodeFile(dataPaths(config.dataDirectory).node)?.cluster.role === "worker";
  const agent = `sudo ${isOnPath(binary) ? "agent" : shellQuoteIfNeeded(binary)}`;
  io.out(
    `${isChanged ? "kubun is installed and running" : "kubun is installed already, and running"}. It starts at boot.\n` +
      `  binary       ${binary}\n` +
      `  settings     /etc/kubun/config.yaml\n` +
      `  data         ${config.dataDirectory}\n` +
      `  log          journalctl -u kubun\n` +
      (joining || isWorker ? `Next:\n\n  ${agent} status\n\n` : firstSteps(config, agent)),
  );
  return 0;
}

const firstSteps = ({ apiPort, disabled }: NodeConfig, agent: string): string =>
  (disabled.has("web") ? "" : `  manual       https://localhost:${apiPort}/docs/\n`) +
  "Next:\n\n" +
  `  docker save IMAGE | ${agent} image load -    # to run an image of your own\n` +
  `  ${agent} dashboard                           # to look around\n\n`;
