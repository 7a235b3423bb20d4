/**
 * Starts a node. Its role, server or worker, is decided when it creates or joins a cluster and saved in `node.json` for
 * later starts.
 */
import { removeWorkerKeys } from "#cluster/certificates/index.ts";
import { equalJson, errorMessage, shellQuoteIfNeeded, useClusterFormat, type World } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { setOomScoreAdj } from "#lib/linux/io.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { MemberFailedError } from "#store/member/index.ts";
import { startingAdminSocketNode } from "./admin-socket/methods.ts";
import { serveAdminSocket } from "./admin-socket/socket.ts";
import { adminSocketServer, endNode, type NodeStopReason, nodeIdentity, onStartedOffline } from "./common/node.ts";
import { offlineMode } from "./common/offline-mode.host.ts";
import { subprocesses } from "./common/subprocesses.host.ts";
import type { ComponentList, ComponentEnvironment } from "./components/component.ts";
import { handleUncaughtErrors } from "./components/escaped-errors.host.ts";
import { ComponentRunner, type ComponentStatus } from "./components/runner.ts";
import { ConfigError } from "./config/config-error.ts";
import { recordIfInstalled } from "./config/data-directory/data-disk.ts";
import { clearLastFailure, recordLastFailure } from "./config/data-directory/last-failure.ts";
import { type NodeFile, readNodeFile, writeNodeFile } from "./config/data-directory/node-file.ts";
import { NodeIdentity } from "./config/data-directory/node-identity.ts";
import { summarizePaths } from "./config/data-directory/ownership.ts";
import { dataPaths, type DataPaths } from "./config/data-directory/paths.ts";
import { publicHosts } from "./config/network/addresses.ts";
import { withPreferredAddresses } from "./config/network/preferred-addresses.host.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { buildNodeFile, bootstrapNodeFile, joinAsNewNode } from "./new-node.ts";
import { preflight, type PreflightResult } from "./preflight/preflight.ts";
import { scrubBeforeStart } from "./scrub/small-files.ts";
import { releaseMemoryWhenIdle } from "./subprocesses/release-memory.ts";
import { serverComposition, type ServerComposition } from "./server/composition.ts";
import type { FeatureCleanup } from "./maintenance/reset.ts";

export interface RunningNode {
  readonly role: "server" | "worker";
  readonly isFirstStart: boolean;
  readonly over: Promise<NodeStopReason>;
  /** Returns whether `agent stop` is stopping the node together with its pods. */
  isShuttingDown(): boolean;
  /** Stops all components. Containers, rules and devices are left in place. */
  stop(): Promise<void>;
}

/** What a composition root passes to the commands that start and remove nodes. Its methods load their code lazily. */
export interface NodeComposition {
  loadServer(): Promise<ServerComposition>;
  loadWorker(): Promise<ComponentList>;
  /** Rejects with ConfigError if a feature's settings are invalid. */
  checkConfig(config: NodeConfig): Promise<void>;
  readonly cleanup: FeatureCleanup;
}

export interface StartNodeOptions {
  readonly composition: NodeComposition;
  /** Receives the startup progress lines. */
  readonly print: ComponentEnvironment["print"];
  /** Resolving this aborts a start that is still in progress. */
  readonly stopped: Promise<unknown>;
  /** Called when the node runs its pods in offline mode. A server's startup continues once it has a quorum. */
  readonly onOffline?: () => void;
}

/** The reasons for which a start that is waiting for servers must begin again. */
export type NodeRestartReason = Extract<NodeStopReason, "readdressed" | "renewed" | "reopened">;

/**
 * Starts the node's components. A failed first start removes everything that it created.
 *
 * @returns the running node, a reason to call this again, or undefined if `stopped` aborted the start
 * @example
 * ```ts
 * const node = await startNode(await resolveConfig(settings), { composition, print, stopped });
 * if (typeof node === "object") await node.over.finally(() => node.stop());
 * ```
 */
export async function startNode(
  given: NodeConfig,
  { composition, print, stopped, onOffline }: StartNodeOptions,
): Promise<RunningNode | NodeRestartReason | undefined> {
  const world = createSystemWorld({ level: given.logLevel });
  const paths = dataPaths(given.dataDirectory);
  const checked = await preflight(given);
  if (checked.isFirstStart && checked.found.foreign.length > 0) {
    world.log.warn(
      `the data directory ${paths.root} holds files that are not kubun's, and "agent reset" will leave them; a dedicated directory is safer`,
      { files: summarizePaths(paths.root, checked.found.foreign) },
    );
  }
  // The same score as upstream's kubelet. Containers get their own scores.
  setOomScoreAdj(-999);

  const stack = new AsyncDisposableStack();
  stack.defer(checked.release);
  const over = Promise.withResolvers<NodeStopReason>();
  const failed = Promise.withResolvers<Error>();
  const onFatal = (error: unknown): void => {
    // `storeRepair` restarts the node once that can succeed. On a read-only disk, a restart would end DNS and the Ingress.
    if (error instanceof MemberFailedError) return;
    world.log.error("unexpected error", { error });
    recordLastFailure(paths, error);
    over.resolve("failed");
    failed.resolve(new Error(`the node did not start: ${errorMessage(error)}`, { cause: error }));
  };
  stack.defer(handleUncaughtErrors(onFatal));
  try {
    const socket = serveAdminSocket(
      paths.root,
      startingAdminSocketNode(async () => waitForJoin(given)),
    );
    stack.defer(() => socket.close());
    const file = readNodeFile(paths.node) ?? (await newNode(world, given, paths));
    if (!checked.isFirstStart) scrubBeforeStart(world, paths, file.cluster.role);
    // Write `node.json` before creating anything else, so that `agent reset` can undo an incomplete first start.
    writeNodeFile(paths.node, file);
    useClusterFormat(file.cluster.format);
    const { role, settings } = file.cluster;
    if (role === "server" && given.isRemote) {
      throw new ConfigError(
        "--remote is for workers, but this node is a server; omit the flag, or make the node leave and rejoin",
      );
    }
    const config = withPreferredAddresses({ ...given, ...settings }, file.cluster.servers);
    const runner = new ComponentRunner({ scope: "agent", environment: { world, config, paths, print }, onFatal });
    stack.defer(() => runner.stop());
    socket.offer({
      ...startingAdminSocketNode(() => runner.status()),
      stopPods: () => runner.get(subprocesses).stopPods(),
    });
    runner.provide(adminSocketServer, socket);
    const present = {
      ...file,
      ...buildNodeFile(config, file.cluster),
      format: file.format,
      publicHosts: publicHosts(config),
    };
    const hasMoved = file.publicHosts !== undefined && !equalJson(file.publicHosts, present.publicHosts);
    runner.provide(
      nodeIdentity,
      new NodeIdentity((next) => writeNodeFile(paths.node, next), present, {
        isFirstStart: checked.isFirstStart,
        hasMoved,
      }),
    );
    const restart = Promise.withResolvers<NodeRestartReason>();
    runner.provide(endNode, (why) => {
      over.resolve(why);
      if (why === "readdressed" || why === "renewed" || why === "reopened") restart.resolve(why);
    });
    runner.provide(onStartedOffline, () => onOffline?.());
    const server = role === "server" ? await composition.loadServer() : undefined;
    if (server) runner.provide(serverComposition, server);
    const components = server?.components ?? (await composition.loadWorker());
    const outcome = await Promise.race([
      runner.start(components),
      failed.promise,
      restart.promise,
      stopped.then(() => "stopped" as const),
    ]);
    if (outcome instanceof Error) throw outcome;
    if (outcome !== undefined) {
      await stack.disposeAsync();
      return outcome === "stopped" ? undefined : outcome;
    }
    if (runner.get(offlineMode).status !== undefined) onOffline?.();
    if (role === "server") removeWorkerKeys(openPkiDirectory(paths.pki));
    recordIfInstalled(paths.root, world.log);
    releaseMemoryWhenIdle();
    clearLastFailure(paths);
    return {
      role,
      isFirstStart: checked.isFirstStart,
      over: over.promise,
      isShuttingDown: () => runner.get(subprocesses).isShuttingDown,
      stop: () => stack.disposeAsync(),
    };
  } catch (error) {
    await stack.disposeAsync();
    if (checked.isFirstStart) await undo(given, checked, world, composition.cleanup);
    throw error;
  }
}

/**
 * Returns a placeholder status for the time before the first component starts, which is only noticeable during a join.
 */
function waitForJoin({ join }: NodeConfig): readonly ComponentStatus[] {
  if (join === undefined) return [];
  const detail = `it is waiting for ${join.peer.address} to admit this node`;
  return [
    {
      name: "join",
      runsIn: "agent",
      state: "starting",
      restarts: 0,
      problems: [{ code: "ComponentStarting", detail }],
    },
  ];
}

/** Creates a cluster, or joins the one in `config.join`. */
async function newNode(world: World, config: NodeConfig, paths: DataPaths): Promise<NodeFile> {
  return config.join === undefined ? bootstrapNodeFile(config) : (await joinAsNewNode({ world, config, paths })).file;
}

/** Only logs a cleanup failure, so that it does not mask the startup error. */
async function undo(
  config: NodeConfig,
  checked: PreflightResult,
  world: World,
  cleanup: FeatureCleanup,
): Promise<void> {
  const { undoFirstStart } = await import("./maintenance/reset.ts");
  await undoFirstStart(config.dataDirectory, checked, cleanup).catch((error: unknown) => {
    world.log.warn(`failed to clean up; run "agent reset --data-dir ${shellQuoteIfNeeded(config.dataDirectory)}"`, {
      error,
    });
  });
}
