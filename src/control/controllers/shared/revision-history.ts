/**
 * Reads and writes a workload's ControllerRevisions, as planned by revision-plan.ts.
 *
 * @see k8s.io/kubernetes/pkg/controller/history
 */
import {
  controllerOf,
  isControlledBy,
  type Manifest,
  selectorFromLabelSelector,
  semanticallyEqual,
} from "#api/index.ts";
import type { ControllerRevision } from "#api/types/apps.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import {
  type Client,
  createWriteTracker,
  ignoreAlreadyExists,
  type InformerSet,
  type ResourceReference,
  resourceReferences,
} from "#api/client/index.ts";
import { type PerKeyState, type PolicyRule, type Watch, watch } from "../controller.ts";
import { adoptAndRelease } from "./adoption.ts";
import { claimChildren } from "./claim.ts";
import { byControllerUid, childrenOf, controllerUidIndex, orphansByNamespace, orphansIndex } from "./pods.ts";
import { planRevision, revisionsToPrune, type RevisionedWorkload } from "./revision-plan.ts";
import { deleteObject, writeStatus } from "./writes.ts";

const { controllerRevisions } = resourceReferences;

export const revisionPermission: PolicyRule = {
  apiGroups: ["apps"],
  resources: ["controllerrevisions"],
  verbs: ["create", "delete", "get", "list", "patch", "update", "watch"],
};

export interface WorkloadRevisions {
  /** The revision of the current template. */
  readonly update: Manifest<ControllerRevision>;
  /** Includes `update`. */
  readonly all: readonly ControllerRevision[];
}

interface Workload extends RevisionedWorkload {
  readonly spec?: RevisionedWorkload["spec"] & { readonly selector?: LabelSelector };
}

export interface RevisionHistory<T extends Workload> extends PerKeyState {
  /** Also delays the first reconcile until the revisions are listed. */
  readonly watch: Watch;
  /**
   * Creates or renumbers the current template's revision as needed. On a name collision, increments `collisionCount`
   * and returns undefined. The status write triggers another reconcile with a new name.
   */
  revisionsOf(key: string, owner: T): Promise<WorkloadRevisions | undefined>;
  /** Deletes revisions beyond `revisionHistoryLimit`, except those named in `inUse`. */
  truncate(owner: T, revisions: readonly ControllerRevision[], inUse: ReadonlySet<string>): Promise<void>;
}

export function createRevisionHistory<T extends Workload>(of: {
  readonly client: Client;
  readonly informers: InformerSet;
  readonly resource: ResourceReference<T>;
}): RevisionHistory<T> {
  const { client, informers, resource } = of;
  const revisions = informers.informer(controllerRevisions);
  revisions.addIndex(byControllerUid, controllerUidIndex);
  revisions.addIndex(orphansByNamespace, orphansIndex);
  const written = createWriteTracker(revisions);

  async function present(key: string, owner: T): Promise<readonly ControllerRevision[]> {
    const { uid, namespace } = owner.metadata;
    const claim = claimChildren(owner, selectorFromLabelSelector(owner.spec?.selector), [
      ...childrenOf(revisions, { namespace, uid }),
      ...revisions.byIndex(orphansByNamespace, namespace),
    ]);
    const changed = await adoptAndRelease<T, ControllerRevision>({
      client,
      owner,
      claim,
      ownerResource: resource,
      childResource: controllerRevisions,
    });
    for (const each of changed) written.wrote(key, each.metadata.resourceVersion);
    return [...claim.owned, ...changed.filter((each) => isControlledBy(each, owner))];
  }

  /** Returns undefined on a name collision. */
  async function create(wanted: Manifest<ControllerRevision>): Promise<ControllerRevision | undefined> {
    const created = await ignoreAlreadyExists(client.create(controllerRevisions, wanted));
    if (created) return created;
    const { name, namespace } = wanted.metadata;
    const holder = await client.get(controllerRevisions, { name, namespace });
    return semanticallyEqual(holder.data, wanted.data) ? holder : undefined;
  }

  return {
    watch: watch(revisions, (revision) => {
      const owner = controllerOf(revision);
      return owner?.kind === resource.kind ? [`${revision.metadata.namespace}/${owner.name}`] : [];
    }),
    isCaughtUp: written.isCaughtUp,
    forget: written.forget,
    async revisionsOf(key, owner) {
      const known = await present(key, owner);
      const { revision, write } = planRevision(owner, resource, known);
      // A new revision would hold up the deletion of its owner.
      if (write === "nothing" || owner.metadata.deletionTimestamp) return { update: revision, all: known };
      const update = write === "create" ? await create(revision) : await client.update(controllerRevisions, revision);
      if (update === undefined) {
        const collisionCount = (owner.status?.collisionCount ?? 0) + 1;
        await writeStatus<T>(client, resource, owner, { ...owner.status, collisionCount });
        return undefined;
      }
      written.wrote(key, update.metadata.resourceVersion);
      return { update, all: [...known.filter((each) => each.metadata.name !== update.metadata.name), update] };
    },
    async truncate(owner, all, inUse) {
      for (const each of revisionsToPrune(owner, resource, all, inUse))
        await deleteObject(client, controllerRevisions, each);
    },
  };
}
