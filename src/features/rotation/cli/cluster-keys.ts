/** The phases of a rotation that the nodes carry out: node keys, CAs and ServiceAccount tokens. */
import { callAdminSocket } from "#app/index.ts";
import { awaitResult } from "#cli/connection/index.ts";
import { askYesOrNo, type Io, UsageError } from "#cli/index.ts";
import { formatTable } from "#cli/output/index.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import type { RotationProgress } from "#cluster/credential-rotation/index.ts";
import { findRunningBackup } from "#features/backup/cli/replace-password.ts";
import type { RotationContext } from "./context.ts";

/** Longer than the interval at which a remote worker checks its certificates. */
const stallMsMax = 180_000;
const cancelMsMax = 5_000;

/** Returns the nodes to remove. Throws if a new rotation would wait for a node that is down. */
export function checkNodesForRotation(
  io: Io,
  nodes: UpgradeStatus["nodes"],
  { without, isResuming }: { readonly without: readonly string[]; readonly isResuming: boolean },
): readonly string[] {
  const named = new Set(without.flatMap((list) => list.split(",")));
  const unknown = [...named.difference(new Set(nodes.map(({ name }) => name)))];
  // A misspelled name would leave the stolen node in the cluster. But the interrupted run has removed its nodes.
  if (unknown.length > 0 && !isResuming)
    throw new UsageError(`${unknown.join(", ")} is not a member; if you have removed it already, omit --without`);
  for (const name of unknown) io.error(`${name} is not a member.\n`);
  const down = nodes.find(({ name, unhealthyReason }) => unhealthyReason !== undefined && !named.has(name));
  if (down !== undefined && !isResuming) {
    throw new UsageError(
      `cannot replace the credentials, because ${down.name} ${down.unhealthyReason}. Nothing was changed.\n` +
        `Start that node, or remove it from the cluster with --without ${down.name}.`,
    );
  }
  return nodes.map(({ name }) => name).filter((name) => named.has(name));
}

/**
 * Starts a rotation, in which every node generates new keys, and lets the administrator approve those keys.
 *
 * @returns the rotation's ID, or undefined if the administrator rejects the keys
 */
export async function replaceNodeKeys(context: RotationContext): Promise<string | undefined> {
  const { io, agent, yes } = context;
  await awaitBackups(context);
  const id = await callAdminSocket(agent, "startRotation");
  await using unapproved = new AsyncDisposableStack();
  // Also runs after Ctrl-C. If it fails, the leader cancels the rotation later.
  unapproved.defer(() =>
    callAdminSocket({ ...agent, signal: AbortSignal.timeout(cancelMsMax) }, "cancelRotation", { id }).catch(
      () => undefined,
    ),
  );
  const { fingerprints } = await awaitPhase(context, id, "nodeKeys", "replacing node keys");
  if (fingerprints.length > 1) {
    const rows = fingerprints.map(({ node, fingerprint }) => [node, fingerprint]);
    io.error(
      `Only these nodes will get the new credentials:\n\n${formatTable(["NODE", "NEW KEYS"], rows)}\n` +
        'If the disk of one of them was copied, compare its value with "generated new node keys" in its own log.\n',
    );
    if (!yes && !io.canAsk) throw new UsageError("there is no terminal to ask on; to approve these nodes, add --yes");
    if (!yes && !(await askYesOrNo(io, "Are all of these nodes yours?"))) {
      io.error("The rotation was canceled. To remove a node, run the command again with --without NODE.\n");
      return undefined;
    }
  }
  // One may have begun just before the rotation.
  await awaitBackups(context);
  await callAdminSocket(agent, "approveRotation", { id, fingerprints });
  unapproved.move();
  return id;
}

async function awaitBackups({ io, connect }: RotationContext): Promise<void> {
  await awaitResult(io, {
    activity: "waiting for a backup that uses the old password",
    read: async () => findRunningBackup(await connect()),
    pendingOf: (name) => name,
    stallMsMax,
    advice: 'Let it finish, or cancel it with "agent backup delete".',
  });
}

const phases: readonly RotationProgress["phase"][] = ["nodeKeys", "authorities", "tokens", "tokenKey", "secrets"];

/** Waits until every node has completed the phase. Throws if the rotation has ended, or a node is contested. */
export async function awaitPhase(
  { io, agent }: RotationContext,
  id: string,
  phase: RotationProgress["phase"],
  activity: string,
): Promise<RotationProgress> {
  // The first phase lasts until this command approves it.
  const isDone = (now: RotationProgress) =>
    phase === "nodeKeys" ? now.waitingFor.length === 0 : phases.indexOf(now.phase) > phases.indexOf(phase);
  const progress = await awaitResult(io, {
    activity,
    read: () => callAdminSocket(agent, "rotationProgress"),
    pendingOf: (now) => (now?.id !== id || now.contested.length > 0 || isDone(now) ? undefined : describeProgress(now)),
    stallMsMax,
    advice: 'See "agent status" and the log of the node. To continue without a node, pass --without NODE.',
  });
  if (progress?.id !== id) throw new UsageError("another command has ended this rotation");
  const [contested] = progress.contested;
  if (contested === undefined) return progress;
  throw new UsageError(
    `two machines claim to be ${contested}, so someone is using a copy of its disk.\n` +
      `Pass --without ${contested}, and afterwards join the real machine with a new token.`,
  );
}

const caSteps = ["trust", "sign", "serve", "remove"];

function describeProgress({ phase, step = "remove", waitingFor }: RotationProgress): string {
  const position = phase === "authorities" ? `step ${caSteps.indexOf(step) + 1} of ${caSteps.length}, ` : "";
  return `${position}waiting for ${waitingFor.slice(0, 10).join(", ") || "the cluster"}`;
}
