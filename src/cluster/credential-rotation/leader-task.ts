/** The leader's part of a credential rotation: it advances the phases, and reports what needs the administrator. */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { podNetworkAnnotation } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { World } from "#lib/base/index.ts";
import {
  type NodeRecord,
  readCredentialRotation,
  readCredentialExposures,
  putExposureOp,
  rotationStoreKey,
  rotationKeyRange,
  tokenPrefix,
} from "#store/cluster/index.ts";
import { type LeaderKey, type Op, type Storage, txnAsLeader } from "#store/mvcc/index.ts";
import { planRotationPhase } from "./plan.ts";
import { unchangedRecordGuard, putRotation, readRotationInput } from "./state.ts";

export interface LeaderTaskOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  readonly leaderKey: LeaderKey;
  /** Acts as an administrator. */
  readonly client: Client;
}

/** A join token admits a new node, and a former member's key would let its holder take over that member's Node. */
const joinRevocations: readonly Op[] = [
  { type: "delete", key: tokenPrefix, rangeEnd: "/kubun/tokens0" },
  { type: "delete", key: "/kubun/former-members/", rangeEnd: "/kubun/former-members0" },
];

/** A rotation that nobody approves must not block backups, joins and kubelets forever. */
const approvalMsMax = 15 * 60_000;

/** Moves the rotation in progress to its next phase, if the current one is complete. */
export async function advanceCredentialRotation(options: LeaderTaskOptions): Promise<void> {
  const { world, storage, leaderKey, client } = options;
  const rotation = await readCredentialRotation(storage, true);
  if (rotation === undefined) return;
  if (rotation.phase === "nodeKeys" && Math.abs(world.clock.now() - rotation.startedMs) > approvalMsMax) {
    const success = [{ type: "delete", ...rotationKeyRange }, putExposureOp({ type: "abandonedRotation" })] as const;
    await txnAsLeader(
      storage,
      { compare: [unchangedRecordGuard(rotationStoreKey, rotation)], success, failure: [] },
      leaderKey,
    );
    return;
  }
  const input = await readRotationInput(storage, rotation, world.clock.now());
  const { next } = planRotationPhase(input);
  if (next === undefined) return;
  // Revoked last, so that the thief has no credential left with which to create them again.
  const isLast = next.phase === "secrets";
  if (isLast) await revokeObjects(client, input.nodes);
  const success = [putRotation(next), ...(isLast ? joinRevocations : [])];
  await txnAsLeader(
    storage,
    { compare: [unchangedRecordGuard(rotationStoreKey, rotation)], success, failure: [] },
    leaderKey,
  );
  world.log.info("credential rotation advanced", { phase: next.phase });
}

/** Deletes the bootstrap tokens, and the pod network keys of Nodes that are no longer members. */
async function revokeObjects(client: Client, members: readonly NodeRecord[]): Promise<void> {
  const { secrets, nodes } = resourceReferences;
  const namespace = "kube-system";
  const tokens = await client.list(secrets, { namespace, fieldSelector: "type=bootstrap.kubernetes.io/token" });
  for (const { metadata } of tokens.items)
    await undefinedIfNotFound(client.delete(secrets, { namespace, name: metadata.name }));

  const names = new Set(members.map(({ name }) => name));
  const patch = { metadata: { annotations: { [podNetworkAnnotation]: null } } };
  for (const { metadata } of (await client.list(nodes, { metadataOnly: true })).items) {
    if (names.has(metadata.name) || metadata.annotations?.[podNetworkAnnotation] === undefined) continue;
    await undefinedIfNotFound(client.patch(nodes, { name: metadata.name }, patch, { type: "merge" }));
  }
}

/** Reads the local replica. `failure` is why the last attempt to advance failed. */
export async function findCredentialProblems(storage: Storage, failure?: string): Promise<readonly ComponentProblem[]> {
  const rotation = await readCredentialRotation(storage, true);
  if (rotation !== undefined) {
    const detail = failure ?? `the rotation began at ${new Date(rotation.startedMs).toISOString()}`;
    return [{ code: "CredentialRotationIncomplete", detail }];
  }
  const problems: ComponentProblem[] = [];
  const servers: string[] = [];
  for (const exposure of await readCredentialExposures(storage)) {
    if (exposure.type === "removedServer") servers.push(exposure.node);
    else if (exposure.type === "abandonedRotation")
      problems.push({
        code: "CredentialRotationIncomplete",
        detail: 'nobody approved it, so nothing was replaced or is restricted; to accept that, pass "--dismiss"',
      });
    else problems.push({ code: "RevokedAccessRestored", detail: `the restored data is from ${exposure.time}` });
  }
  if (servers.length > 0) problems.push({ code: "RemovedServerHasKeys", detail: `removed: ${servers.join(", ")}` });
  return problems;
}
