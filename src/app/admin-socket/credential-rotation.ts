/** The admin socket's methods for `agent rotate-credentials`. */
import type { Client } from "#api/client/index.ts";
import type { UpgradeStatus } from "#cluster/api/index.ts";
import type { NodeFingerprint, RotationCoordinator } from "#cluster/credential-rotation/index.ts";
import { clusterApiPaths } from "#store/cluster/index.ts";
import { StorageError } from "#store/mvcc/index.ts";

export interface RotationAdminContext {
  readonly coordinator: RotationCoordinator;
  /** An in-process administrator, because the admin kubeconfig is read-only for a part of the rotation. */
  readonly client: Client;
  /** Where scheduled snapshots are stored, unless that is the data directory. */
  readonly snapshotLocation: string | undefined;
  /** The path of the EncryptionConfiguration, whose keys are the user's. */
  readonly encryptionConfigFile: string | undefined;
}

interface Node {
  readonly rotation?: RotationAdminContext;
}

function rotationOf({ rotation }: Node): RotationAdminContext {
  if (rotation) return rotation;
  throw new Error("a worker cannot replace the cluster's credentials; run this on a server");
}

const coordinatorOf = (node: Node): RotationCoordinator => rotationOf(node).coordinator;

function explainStoreError(error: unknown): never {
  if (!(error instanceof StorageError)) throw error;
  throw new Error(
    `the store is unavailable (${error.message}). If too many servers are gone for good, stop this one and run "agent recover" first`,
  );
}

export const rotationMethods = {
  async surveyForRotation(node: Node) {
    const { client, snapshotLocation, encryptionConfigFile } = rotationOf(node);
    const { nodes } = (await (await client.raw(clusterApiPaths.upgrade)).json()) as UpgradeStatus;
    return { nodes, snapshotLocation, encryptionConfigFile };
  },
  async removeMember(node: Node, { name }: { readonly name: string }) {
    await rotationOf(node).client.raw(`${clusterApiPaths.members}/${encodeURIComponent(name)}`, { method: "DELETE" });
  },
  rotationProgress: async (node: Node) => coordinatorOf(node).progress().catch(explainStoreError),
  startRotation: async (node: Node) => coordinatorOf(node).start(),
  approveRotation: async (node: Node, of: { readonly id: string; readonly fingerprints: readonly NodeFingerprint[] }) =>
    coordinatorOf(node).approve(of.id, of.fingerprints),
  cancelRotation: async (node: Node, { id }: { readonly id: string }) => coordinatorOf(node).cancel(id),
  completeRotationStep: async (node: Node, { id, step }: { readonly id: string; readonly step: string }) =>
    coordinatorOf(node).completeStep(id, step),
  finishRotation: async (node: Node, { id }: { readonly id: string }) => coordinatorOf(node).finish(id),
  dismissRotationAdvice: async (node: Node) => coordinatorOf(node).dismissAdvice(),
};
