/** Creates, scales and deletes a Deployment's ReplicaSets, and records Events. */
import { isNamespaceTerminating, isControlledBy, isReason, type Manifest, semanticallyEqual } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import { resourceReferences, type Client, type EventRecorder, type WriteTracker } from "#api/client/index.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { deleteObject, writeStatus } from "../shared/writes.ts";
import type { ReplicaSetUpdate } from "./plan.ts";
import { replicasOf } from "./sizes.ts";
import { newDeploymentCondition, hasProgressDeadline, withCondition } from "./status.ts";

const { deployments: deploymentResource, replicaSets: replicaSetResource } = resourceReferences;

interface Dependencies {
  readonly client: Client;
  readonly world: World;
  readonly recorder: EventRecorder;
  /** Records each write under the Deployment's key. */
  readonly written: WriteTracker;
}

export class ReplicaSetWriter {
  readonly #of: Dependencies;

  constructor(of: Dependencies) {
    this.#of = of;
  }

  /**
   * Returns false if the rest of the plan must be skipped because the name is taken or the namespace is terminating.
   */
  async create(key: string, deployment: Deployment, wanted: Manifest<ReplicaSet>): Promise<boolean> {
    const name = wanted.metadata.name;
    try {
      const created = await this.#of.client.create(replicaSetResource, wanted);
      this.#of.written.wrote(key, created.metadata.resourceVersion);
      const replicas = replicasOf(created);
      if (replicas > 0) this.#report(deployment, `Scaled up replica set ${name} from 0 to ${replicas}`);
      return true;
    } catch (error) {
      if (isNamespaceTerminating(error)) return false;
      if (!isReason(error, "AlreadyExists")) {
        await this.#reportFailedCreate(deployment, name, error);
        throw error;
      }
      await this.#resolveCollision(deployment, wanted);
      return false;
    }
  }

  async update(key: string, deployment: Deployment, { replicaSet, from }: ReplicaSetUpdate): Promise<void> {
    const updated = await this.#of.client.update(replicaSetResource, replicaSet);
    this.#of.written.wrote(key, updated.metadata.resourceVersion);
    const to = replicasOf(replicaSet);
    if (from === to) return;
    const direction = from < to ? "up" : "down";
    this.#report(deployment, `Scaled ${direction} replica set ${replicaSet.metadata.name} from ${from} to ${to}`);
  }

  async remove(replicaSet: Manifest<ReplicaSet>): Promise<void> {
    await deleteObject(this.#of.client, replicaSetResource, replicaSet, { propagationPolicy: "Background" });
  }

  /**
   * Handles an AlreadyExists error. The name contains the template hash, so if the existing ReplicaSet has the same
   * template and owner, the informer was merely stale. Otherwise, incrementing `collisionCount` changes the hash for
   * the next attempt.
   */
  async #resolveCollision(deployment: Deployment, wanted: Manifest<ReplicaSet>): Promise<void> {
    const { name, namespace } = wanted.metadata;
    const present = await this.#of.client.get(replicaSetResource, { name, namespace });
    const isSameTemplate = semanticallyEqual(present.spec?.template, wanted.spec?.template);
    if (isSameTemplate && isControlledBy(present, deployment)) return;
    const { conditions = [], collisionCount = 0, ...status } = deployment.status ?? {};
    const next = { ...status, conditions, collisionCount: collisionCount + 1 };
    await writeStatus(this.#of.client, deploymentResource, deployment, next);
  }

  async #reportFailedCreate(deployment: Deployment, name: string, error: unknown) {
    const message = `Failed to create new replica set ${JSON.stringify(name)}: ${errorMessage(error)}`;
    this.#of.recorder.event(deployment, { type: "Warning", reason: "ReplicaSetCreateError", message });
    if (!hasProgressDeadline(deployment)) return;
    const failed = newDeploymentCondition("Progressing", "False", "ReplicaSetCreateError", message);
    const conditions = withCondition(deployment.status?.conditions ?? [], failed, this.#of.world.clock.now());
    await writeStatus(this.#of.client, deploymentResource, deployment, {
      ...deployment.status,
      conditions: [...conditions],
    });
  }

  #report(deployment: Deployment, message: string): void {
    this.#of.recorder.event(deployment, { type: "Normal", reason: "ScalingReplicaSet", message });
  }
}
