/** `agent leave`: moves everything off this machine's node, removes the node from its cluster, and stops it. */
import { resolve } from "node:path";
import {
  callAdminSocket,
  dataPaths,
  defaultDataDirectory,
  loadRemovalModule,
  loadStopModule,
  type NodeComposition,
  readNodeFile,
  resetNode,
} from "#app/index.ts";
import type { LeaveBlocker, LeavePlan } from "#cluster/membership/index.ts";
import { errorMessage, shellQuoteIfNeeded, sleep } from "#lib/base/index.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { waitForVolumeMoves } from "../../changes/follow-moves.ts";
import { UsageError } from "../../errors.ts";
import { oneLine } from "../../output/text.ts";
import type { Plan, Report } from "../../program/plan.ts";
import { type CommandDefinition, dataDirFlag, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";
import { keysOnDiskWarning } from "../cluster/exposure-warnings.ts";
import { describeDeletedData, describeKeptData, describeUntouchedPaths, measureUserData } from "./user-data.ts";

const syntax = defineCommand(
  "leave",
  "remove this node from its cluster",
  "Remove this node from its cluster. Its local volumes and pods move to other nodes as disruption budgets allow, " +
    "another server takes over its vote, and the node stops. The command changes nothing if the cluster would lose " +
    "quorum or data. If it is interrupted, run it again. The node's files are kept until you run `agent reset`.",
)
  .with(dataDirFlag)
  .option("--timeout <time>", "how long to wait for pods to stop and for images to be copied (default: 5m)")
  .option("--keep-volumes", "leave the volumes on this machine instead of moving them")
  .option("--delete-volumes", "reset the node and delete its volumes and backups instead of moving them")
  .option("--force", "leave behind whatever cannot move, such as backups and host paths")
  .examples("sudo agent leave", "sudo agent leave --timeout 30m --yes")
  .needsLinux();

type Options = OptionsOf<typeof syntax>;

export const leaveCommand = (composition: NodeComposition): CommandDefinition =>
  syntax.plans((io, ...input) => planLeave(io, composition, ...input));

interface Leaving extends Options {
  readonly dataDirectory: string;
  readonly timeoutMs: number;
  readonly movesVolumes: boolean;
}

const pollMs = 500;

async function planLeave(io: Io, composition: NodeComposition, options: Options): Promise<Plan> {
  const { keepVolumes, deleteVolumes } = options;
  if (keepVolumes && deleteVolumes)
    throw new UsageError("--keep-volumes and --delete-volumes contradict each other; use only one");
  const dataDirectory = resolve(options.dataDir ?? defaultDataDirectory());
  const timeoutMs = parseDuration(options.timeout ?? "5m");
  const leaving = { ...options, dataDirectory, timeoutMs, movesVolumes: !keepVolumes && !deleteVolumes };
  // Undefined if an earlier run has removed the node.
  const departure = await checkPreconditions(io, leaving).catch(
    unlessRemoved(io, leaving, "The node has not left. Nothing was changed."),
  );
  return {
    interaction: "confirm",
    async describe() {
      const deleted = deleteVolumes ? await measureUserData(io, dataDirectory) : [];
      const text =
        (departure ? describePlan(departure, leaving) : "") +
        describeDeletedData(deleted) +
        `This removes the node in ${dataDirectory} from its cluster permanently.\n`;
      return { text, data: { dataDirectory, ...departure, deleted } };
    },
    async apply(print) {
      if (departure) await leaveCluster(io, leaving);
      print(await retireNode(io, composition, leaving));
    },
  };
}

async function leaveCluster(io: Io, leaving: Leaving): Promise<void> {
  const { dataDirectory, deleteVolumes = false } = leaving;
  const cordoned =
    'The node has not left, and stays cordoned. Run "agent leave" again, or keep the node with "agent uncordon".';
  await vacate(io, leaving).catch(unlessRemoved(io, leaving, cordoned));

  // From here on, Ctrl-C does not stop the agent from leaving, so the command waits for the result.
  const drained = 'The node is drained, but its removal is not confirmed. Run "agent leave" again.';
  await withProgress(io, "removing the node", () =>
    callAdminSocket({ dataDirectory }, "leave", { willWipe: deleteVolumes }),
  ).catch(unlessRemoved(io, leaving, drained));
}

async function retireNode(io: Io, { cleanup }: NodeComposition, leaving: Leaving): Promise<Report> {
  const { dataDirectory, deleteVolumes } = leaving;
  // The pods of DaemonSets are still running.
  const { stopNode } = await loadStopModule();
  await withProgress(io, "stopping the node", ({ update }) => stopNode(dataDirectory, update));
  (await loadRemovalModule()).recordRemoval(dataDirectory);
  io.out("The node has left its cluster.\n");

  const uninstall = "  agent uninstall    # is enough if the node is a service\n";
  if (deleteVolumes) {
    const reset = () => resetNode({ dataDirectory, keepData: false, deleteVolumes, cleanup });
    const { left } = await withProgress(io, "deleting its volumes", reset);
    return { text: `${describeUntouchedPaths(left)}Next:\n\n${uninstall}`, data: { dataDirectory, untouched: left } };
  }
  if (readNodeFile(dataPaths(dataDirectory).node)?.cluster.role === "server") io.error(keysOnDiskWarning);
  const kept = await measureUserData(io, dataDirectory);
  const next = `Next:\n\n  agent reset --data-dir ${shellQuoteIfNeeded(dataDirectory)}\n${uninstall}`;
  return { text: describeKeptData(kept, dataDirectory) + next, data: { dataDirectory, kept } };
}

/**
 * Returns an error handler that adds `state` to the error, or ignores it if the node has been removed. A removed node's
 * requests fail, whether an earlier run removed it or the last response of this run was lost.
 */
function unlessRemoved(io: Io, { dataDirectory }: Leaving, state: string) {
  return async (error: unknown): Promise<undefined> => {
    const { isNodeRemoved } = await loadRemovalModule();
    // After Ctrl-C, no error is printed.
    if (io.signal.aborted) io.error(`${state}\n`);
    else if (!(error instanceof UsageError) && (await isNodeRemoved(dataDirectory))) return undefined;
    throw new UsageError(`${errorMessage(error)}\n${state}`);
  };
}

/** Waits for transient blockers. Throws if a blocker remains that the flags do not waive. */
function checkPreconditions(io: Io, leaving: Leaving): Promise<LeavePlan> {
  const { dataDirectory, timeoutMs, movesVolumes, force } = leaving;
  const endMs = io.clock.monotonicMs() + timeoutMs;
  return withProgress(io, "checking the cluster", async ({ update }) => {
    for (; ; await sleep(io.clock, pollMs)) {
      const plan = await callAdminSocket({ dataDirectory, signal: io.signal }, "planLeave");
      if (movesVolumes && plan.volumes.length > 0 && !plan.canMoveVolumes) {
        throw new UsageError(
          `no other node is ready and schedulable, so these volumes cannot move: ${plan.volumes.join(", ")}. ` +
            "Start or uncordon a node, or pass --keep-volumes.",
        );
      }
      const unwaived = plan.blockers.filter((blocker) => !isWaived(blocker, leaving));
      const awaited = io.clock.monotonicMs() < endMs ? unwaived.filter(({ isTransient }) => isTransient) : [];
      const refused = force ? [] : unwaived.filter((blocker) => !awaited.includes(blocker));
      if (refused.length > 0) throw new UsageError(describeRefusal(refused));
      if (awaited.length === 0) return plan;
      update(`waiting: ${awaited[0]!.what}`);
    }
  });
}

const isWaived = ({ type }: LeaveBlocker, { movesVolumes, deleteVolumes }: Leaving): boolean =>
  type === "redundancy" || (type === "volume" && !movesVolumes) || (type === "backup" && deleteVolumes === true);

function describeRefusal(blockers: readonly LeaveBlocker[]): string {
  const groups = Array.from(
    Map.groupBy(blockers, ({ remedy }) => remedy),
    ([remedy, group]) => indented([...group.map(({ what }) => what), remedy]),
  );
  return `the cluster still depends on this node:\n\n${groups.join("\n")}\nTo leave these behind instead, pass --force.`;
}

function describePlan(
  { volumes, unmanagedPods, blockers, endsHighAvailability }: LeavePlan,
  { movesVolumes }: Leaving,
): string {
  const section = (title: string, lines: readonly string[]) =>
    lines.length > 0 ? `${title}:\n${indented(lines)}` : "";
  const { warnings = [], abandoned = [] } = Object.groupBy(blockers, ({ type }) =>
    type === "redundancy" ? "warnings" : "abandoned",
  );
  return (
    section(movesVolumes ? "These volumes move to other nodes" : "The cluster loses these volumes", volumes) +
    section("These pods have no controller, and are not recreated", unmanagedPods) +
    section(
      "Left behind",
      abandoned.map(({ what }) => what),
    ) +
    warnings.map(({ what, remedy }) => `${oneLine(what)} ${remedy}\n`).join("") +
    (endsHighAvailability ? "With only two servers left, the cluster will no longer be highly available.\n" : "")
  );
}

/** Tenants choose the host paths in these lines. */
const indented = (lines: readonly string[]): string => lines.map((line) => `  ${oneLine(line)}\n`).join("");

async function vacate(io: Io, leaving: Leaving): Promise<void> {
  if (leaving.movesVolumes) await moveVolumes(io, leaving);
  await evictPods(io, leaving);
  // Moves can take hours, during which a backup may have been written here.
  const { volumes } = await checkPreconditions(io, leaving);
  if (leaving.movesVolumes && volumes.length > 0)
    throw new UsageError(`these volumes have arrived on the node in the meantime: ${volumes.join(", ")}`);
}

async function moveVolumes(io: Io, { dataDirectory, timeoutMs }: Leaving): Promise<void> {
  const names = (await callAdminSocket({ dataDirectory, signal: io.signal }, "startVolumeMoves")).map(
    ({ metadata }) => metadata.name,
  );
  if (
    await waitForVolumeMoves(
      io,
      names,
      () => callAdminSocket({ dataDirectory, signal: io.signal }, "readVolumeMoves"),
      {
        blockedMsMax: timeoutMs,
      },
    )
  )
    return;
  throw new UsageError("some volumes did not move; fix the cause, or pass --keep-volumes to leave without them");
}

function evictPods(io: Io, { dataDirectory, timeoutMs }: Leaving): Promise<void> {
  const endMs = io.clock.monotonicMs() + timeoutMs;
  return withProgress(io, "evicting its pods", async ({ update }) => {
    for (; ; await sleep(io.clock, pollMs)) {
      const pods = await callAdminSocket({ dataDirectory, signal: io.signal }, "evictPods");
      if (pods.length === 0) return;
      update(`evicting ${pods[0]}${pods.length > 1 ? ` and ${pods.length - 1} more` : ""}`);
      if (io.clock.monotonicMs() < endMs) continue;
      throw new UsageError(
        `these pods did not stop within --timeout: ${pods.join(", ")}. "agent drain" shows which disruption budget ` +
          "holds them, and bypasses it with --disable-eviction.",
      );
    }
  });
}
