/** `agent upgrade`: uploads a release to the cluster, starts the upgrade, and shows its progress. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Client } from "#api/client/index.ts";
import { architecture, releaseMetadata as ownRelease } from "#app/index.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import {
  type ClusterFormatStatus,
  formatNodeNames,
  isUpgradeInProgress,
  type Upgrade,
} from "#cluster/upgrade/index.ts";
import { inspectBinary, binaryChunkBytes, readBinaryChunk } from "#cluster/upgrade/io.ts";
import { clusterFormats, errorMessage } from "#lib/base/index.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { type LocalBinary, readRelease } from "../../arguments/release.ts";
import { openSession } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatTable } from "../../output/table.ts";
import type { Plan, PrintReport } from "../../program/plan.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { type Progress, withProgress } from "../../terminal/progress.ts";

const syntax = defineCommand(
  "upgrade [release]",
  "upgrade kubun on all nodes, one at a time",
  "Replace the binary on all nodes, one at a time, while pods keep running. If a node does not come back healthy, " +
    "all nodes are rolled back. The release is a directory with SHA256SUMS, a single binary, or the URL of either. " +
    "The upgrade runs in the cluster, so Ctrl-C only stops the progress display.",
)
  .option("--public-key <key>", "Ed25519 key that signed the release (default: the key of this binary's release)")
  .option("--sha256 <checksum>", "checksum of the binary or of SHA256SUMS, to verify instead of a signature")
  .repeatable("--without <node>", "skip this node and ignore its health; repeatable")
  .option("--timeout <time>", "time allowed for each node to become healthy (default: 40s)")
  .option("--min-healthy-time <time>", "how long each node must stay healthy (default: 10s)")
  .option("--no-wait", "return as soon as the upgrade has started")
  .option("--status", "follow the upgrade in progress, or show the last one")
  .option("--abort", "roll back the upgrade in progress")
  .option("--finalize", "switch to the newest cluster format; older binaries cannot be used afterwards")
  .connected()
  .examples(
    "sudo agent upgrade dist/release --dry-run",
    "sudo agent upgrade https://example.com/kubun/0.2.0",
    "sudo agent upgrade --status",
    "sudo agent upgrade --finalize",
  );

type Options = OptionsOf<typeof syntax>;

export const upgradeCommand = syntax.plans(planUpgrade);

const upgradePath = "/kubun/v1/upgrade";

interface Command {
  readonly io: Io;
  readonly client: Client;
  readonly options: Options;
}

async function planUpgrade(io: Io, release: string | undefined, options: Options): Promise<Plan> {
  if ([release, options.status, options.abort, options.finalize].filter(Boolean).length !== 1) {
    throw new UsageError(
      "specify a release, as in agent upgrade dist/release, or pass --status, --abort or --finalize",
    );
  }
  const { client } = await openSession(io, options);
  const command = { io, client, options };
  const status = await readStatus(client);
  if (release !== undefined) return planStart(command, release, status);
  if (options.finalize) return planFinalize(command, status);
  return options.abort ? planAbort(command, status) : planStatus(command, status);
}

async function planStart(command: Command, release: string, status: UpgradeStatus): Promise<Plan> {
  const { io, client, options } = command;
  const { without, sha256, publicKey, timeout = "40s", minHealthyTime = "10s" } = options;
  const times = {
    timeoutMs: Math.round(parseDuration(timeout)),
    minHealthyMs: Math.round(parseDuration(minHealthyTime)),
  };
  const nodes = status.nodes.filter(({ name }) => !without.includes(name));
  const known = nodes.flatMap((node) => node.architecture ?? []);
  const architectures = known.length === nodes.length ? new Set(known) : undefined;

  await using resources = new AsyncDisposableStack();
  const directory = mkdtempSync(join(tmpdir(), "kubun-upgrade-"));
  resources.defer(() => rmSync(directory, { recursive: true, force: true }));
  const trust = { sha256, publicKey, ownKey: ownRelease.publicKey };
  const { binaries: local, signedBy } = await withProgress(io, `reading ${release}`, ({ update }) =>
    readRelease(release, { ...trust, architectures, directory, signal: io.signal, onProgress: update }),
  );
  const binaries = local.map((binary) => ({ ...binary, path: undefined }));

  const running = isUpgradeInProgress(status.upgrade) ? status.upgrade : undefined;
  if (running && binaries.every((own) => running.binaries.some((each) => each.sha256 === own.sha256))) {
    const text = `${running.user} started the upgrade to this release at ${running.started}.\n`;
    return {
      interaction: "announce",
      describe: () => ({ text, data: status }),
      apply: (print) => awaitUpgrade(command, print),
    };
  }

  const body = JSON.stringify({ binaries, without, ...times });
  const checked = await client.raw(`${upgradePath}?dryRun=All`, { method: "POST", body });
  const { server } = (await checked.json()) as UpgradeStatus;
  let text = "";
  for (const binary of local) text += `${await describeBinary(binary, server)}\n`;
  if (signedBy !== undefined) text += `The release is signed by the key ${signedBy}.\n`;
  else if (sha256 === undefined)
    text += "No signature was verified, so make sure that you trust the source of these files.\n";
  text += `The nodes, in upgrade order:\n${formatNodes({ nodes })}`;
  if (nodes.filter(({ role }) => role !== "worker").length < 3)
    text += "With fewer than three servers, the API pauses while a server restarts. Pods keep running.\n";

  return {
    interaction: "confirm",
    resources: resources.move(),
    describe: () => ({ text: `${text}The upgrade can begin.\n`, data: { binaries, signedBy, nodes } }),
    async apply(print) {
      for (const binary of local) await withProgress(io, "sending", (progress) => upload(client, binary, progress));
      await client.raw(upgradePath, { method: "POST", body });
      return awaitUpgrade(command, print);
    },
  };
}

function planAbort(command: Command, status: UpgradeStatus): Plan {
  const text = isUpgradeInProgress(status.upgrade)
    ? "This rolls back the upgrade in progress.\n"
    : "No upgrade is in progress.\n";
  return {
    interaction: "quiet",
    describe: () => ({ text, data: status }),
    async apply(print) {
      await command.client.raw(upgradePath, { method: "DELETE" });
      return awaitUpgrade(command, print);
    },
  };
}

function planFinalize(command: Command, { clusterFormat = firstReleaseFormat }: UpgradeStatus): Plan {
  const { current, available, refusal } = clusterFormat;
  if (refusal !== undefined) throw new UsageError(`cannot switch to cluster format ${available}: ${refusal}`);
  const isRaised = available > current;
  const text = isRaised
    ? `This raises the cluster format from ${current} to ${available}. No node restarts.\n` +
      `It cannot be undone: binaries without format ${available} can no longer run in this cluster, or restore its new snapshots.\n`
    : `There is nothing to raise: the servers support no cluster format above ${current}.\n`;
  return {
    interaction: isRaised ? "confirm" : "announce",
    describe: () => ({ text, data: { clusterFormat } }),
    async apply(print) {
      const body = JSON.stringify({ format: available });
      if (isRaised) await command.client.raw(`${upgradePath}/finalize`, { method: "POST", body });
      if (!command.options.wait) return print({ text: `The cluster has format ${available}.\n`, data: {} });
      const reached = await withProgress(command.io, "switching", (progress) => followSwitch(command, progress));
      print({ text: `All nodes write cluster format ${reached.current}.\n`, data: { clusterFormat: reached } });
    },
  };
}

/** Stands in for the status of a server of release 0.1.0, which has no switch. */
const firstReleaseFormat: ClusterFormatStatus = {
  current: clusterFormats.min,
  available: clusterFormats.min,
  pending: [],
};

/** A remote worker learns of the switch in one poll, and reports in the next. */
const switchMsMax = 90_000;

/** Waits until every node has recorded the cluster format. */
async function followSwitch({ client }: Command, { update }: Progress): Promise<ClusterFormatStatus> {
  for (const startedAt = performance.now(); ; await Bun.sleep(250)) {
    const { clusterFormat = firstReleaseFormat } = await readStatus(client);
    if (clusterFormat.pending.length === 0) return clusterFormat;
    const names = formatNodeNames(clusterFormat.pending.map((name) => ({ name })));
    if (performance.now() - startedAt > switchMsMax) {
      throw new UsageError(
        `the cluster has format ${clusterFormat.current}, but ${names} did not confirm it; check "agent status", and run this command again`,
      );
    }
    update(`waiting for ${names}`);
  }
}

/** Returns a line if the cluster format can be raised. */
function formatSwitchHint({ clusterFormat = firstReleaseFormat }: UpgradeStatus): string {
  const { current, available, refusal } = clusterFormat;
  if (available === current) return "";
  const head = `The cluster has format ${current}, and format ${available} is available`;
  return refusal === undefined
    ? `${head}. Once you no longer need to downgrade, run "agent upgrade --finalize".\n`
    : `${head}, but ${refusal}.\n`;
}

function planStatus(command: Command, status: UpgradeStatus): Plan {
  const { upgrade } = status;
  const last = upgrade
    ? `${upgrade.user} started the last upgrade at ${upgrade.started}.`
    : "This cluster was never upgraded.";
  const text = `${formatNodes(status)}${last}\n`;
  const report = { text: text + formatSwitchHint(status), data: status };
  return {
    interaction: "quiet",
    describe: () => report,
    async apply(print) {
      if (upgrade === undefined || !command.options.wait) return print(report);
      command.io.out(text);
      return awaitUpgrade(command, print);
    },
  };
}

/** Returns the exit code: 0 if the cluster did what was requested. */
async function awaitUpgrade({ io, client, options }: Command, print: PrintReport): Promise<number> {
  if (!options.wait) {
    print({ text: 'The upgrade continues in the background; follow it with "agent upgrade --status".\n', data: {} });
    return 0;
  }
  const status = await withProgress(io, "upgrading", (progress) => follow(io, client, progress));
  const { upgrade, clusterFormat } = status;
  const { phase, cause, message } = upgrade;
  const text = phase === "succeeded" ? `The upgrade is complete: ${message}.\n` : "";
  print({ text: text + formatSwitchHint(status), data: { upgrade, ...(clusterFormat && { clusterFormat }) } });
  if (phase !== "succeeded")
    io.error(`The upgrade ${phase === "failed" ? "has failed" : "was rolled back"}: ${message}.\n`);
  if (cause !== undefined) io.error(`The cause: ${cause}\n`);
  return phase === "succeeded" || (options.abort && (phase === "rolledBack" || cause === undefined)) ? 0 : 1;
}

async function readStatus(client: Client): Promise<UpgradeStatus> {
  return (await (await client.raw(upgradePath, { signal: AbortSignal.timeout(20_000) })).json()) as UpgradeStatus;
}

/**
 * Only a binary for this machine's architecture can be run to get its version. Each node checks its own binary before
 * any node restarts.
 */
async function describeBinary(binary: LocalBinary, server: UpgradeStatus["server"]): Promise<string> {
  const file = `${binary.architecture}, ${Math.round(binary.sizeBytes / 1e6)} MB, SHA-256 ${binary.sha256}`;
  if (binary.architecture !== architecture) return `New binary: ${file}`;
  const format = server?.formats["dataDirectory"]?.writes ?? clusterFormats.min;
  const version = await inspectBinary(binary.path, format).catch((error: unknown) => {
    // The temporary directory may be mounted noexec.
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === "EACCES") return undefined;
    throw error;
  });
  return `New binary: ${version ? `kubun ${version.kubun} (${version.commit}), ` : ""}${file}`;
}

async function upload(client: Client, { path, sha256, sizeBytes }: LocalBinary, { update }: Progress): Promise<void> {
  for (let offset = 0, jumps = 0; offset < sizeBytes;) {
    update(`uploading the binary: ${Math.round((100 * offset) / sizeBytes)} %`);
    const response = await client.raw(`${upgradePath}/binaries/${sha256}?offset=${offset}&size=${sizeBytes}`, {
      method: "PUT",
      headers: { "Content-Type": "application/octet-stream" },
      body: await readBinaryChunk(path, offset),
    });
    const { receivedBytes } = (await response.json()) as { readonly receivedBytes: number };
    // The server may report a different offset than expected. That is normal once, because the first response may
    // reflect an earlier, partial upload.
    if (receivedBytes !== Math.min(offset + binaryChunkBytes, sizeBytes) && ++jumps > 5) {
      throw new UsageError("the upload is being spread over different servers; choose one server with --context");
    }
    offset = receivedBytes;
  }
}

/** Longer than a node takes to give up on a hung binary. */
const silenceMsMax = 180_000;

/**
 * Prints each step, and returns the status once the upgrade has finished. Tolerates errors, because the server that it polls
 * also restarts during the upgrade.
 */
async function follow(
  io: Io,
  client: Client,
  { out, update }: Progress,
): Promise<UpgradeStatus & { readonly upgrade: Upgrade }> {
  const startedAt = performance.now();
  let answeredAt = startedAt;
  let shown = "";
  for (; ; await Bun.sleep(250)) {
    try {
      const status = await readStatus(client);
      const present = status.upgrade!;
      if (!isUpgradeInProgress(status.upgrade)) return { ...status, upgrade: present };
      answeredAt = performance.now();
      const side = present.phase === "rollingBack" ? "old" : "new";
      const done = status.nodes.filter(({ report }) => report?.runningBinary === side && !report.onProbation).length;
      update(`${done} of ${status.nodes.length - present.without.length} nodes run the ${side} binary`);
      if (present.message !== shown) out(`${seconds(answeredAt - startedAt)}  ${(shown = present.message)}\n`);
    } catch (error) {
      const continuesHint =
        'The upgrade continues; follow it with "agent upgrade --status", or roll it back with --abort.';
      if (io.signal.aborted) io.error(`\n${continuesHint}\n`);
      if (io.signal.aborted) throw error;
      if (performance.now() - answeredAt > silenceMsMax)
        throw new UsageError(`${errorMessage(error)}\n${continuesHint}`);
      update("waiting for the API server");
    }
  }
}

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`.padStart(6);

function formatNodes({ nodes }: UpgradeStatus): string {
  const rows = nodes.map(({ name, role, architecture: arch = "-", version = "-", unhealthyReason = "is healthy" }) => [
    name,
    role,
    arch,
    version,
    unhealthyReason.replace(/^is /, ""),
  ]);
  return formatTable(["NAME", "ROLE", "ARCH", "VERSION", "STATE"], rows);
}
