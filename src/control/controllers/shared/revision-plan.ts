/**
 * Plans a workload's template history as ControllerRevisions. `kubectl rollout history|undo` reads them, and pods of an
 * older revision are created from them. Pure.
 */
import { cloneJson, compareNumbers, type Int64, jsonInteger, parseJson } from "#lib/base/index.ts";
import {
  canonicalJson,
  type Manifest,
  type NamespacedObject,
  setPodTemplateDefaults,
  newControllerRef,
  podTemplateHash,
  semanticallyEqual,
} from "#api/index.ts";
import type { ControllerRevision } from "#api/types/apps.v1.ts";
import type { PodTemplateSpec } from "#api/types/core.v1.ts";
import { apiVersionOf, type ResourceReference } from "#api/client/index.ts";

/** Label on a StatefulSet's ControllerRevision with the hash from its name. */
const revisionHashLabel = "controller.kubernetes.io/hash";
/**
 * Pod label that identifies the revision that the pod was created from. A DaemonSet's revisions have the same label as
 * their pods.
 */
export const podRevisionLabel = "controller-revision-hash";

const namePrefixLengthMax = 223;

export interface RevisionedWorkload extends NamespacedObject {
  readonly spec?: { readonly template: PodTemplateSpec; readonly revisionHistoryLimit?: number };
  readonly status?: { readonly collisionCount?: number };
}

export interface RevisionPlan {
  /** The desired revision for the current template. */
  readonly revision: Manifest<ControllerRevision>;
  readonly write: "create" | "renumber" | "nothing";
}

/** After a rollback to an old template, its revision is renumbered to become the newest. */
export function planRevision<T extends RevisionedWorkload>(
  owner: T,
  resource: ResourceReference<T>,
  revisions: readonly ControllerRevision[],
): RevisionPlan {
  const newest = revisions.toSorted(byNumber).at(-1);
  const data = dataOf(owner.spec?.template ?? {});
  const same = revisions.toSorted(byNumber).findLast((each) => semanticallyEqual(each.data, data));
  if (same && same === newest) return { revision: same, write: "nothing" };
  const revision = jsonInteger(BigInt(newest?.revision ?? 0) + 1n);
  if (same) return { revision: { ...same, revision }, write: "renumber" };
  // An upgrade that adds a default value to pod templates must not restart every pod.
  if (newest && semanticallyEqual(withDefaults(newest), data)) return { revision: newest, write: "nothing" };
  return { revision: newRevision(owner, resource, revision), write: "create" };
}

/** Returns undefined if the revision holds no pod template. The API server does not validate its data. */
function withDefaults(revision: ControllerRevision): RevisionData | undefined {
  try {
    const template = cloneJson(revisionTemplateOf(revision));
    setPodTemplateDefaults(template);
    return dataOf(template);
  } catch {
    return undefined;
  }
}

/** Returns the oldest revisions beyond `revisionHistoryLimit`, without those `inUse`. A negative limit keeps all. */
export function revisionsToPrune(
  owner: RevisionedWorkload,
  { kind }: { readonly kind: string },
  revisions: readonly ControllerRevision[],
  inUse: ReadonlySet<string>,
): readonly ControllerRevision[] {
  const history = revisions.filter((each) => !inUse.has(each.metadata.name)).toSorted(byNumber);
  const limit = owner.spec?.revisionHistoryLimit ?? 10;
  // A DaemonSet's limit also counts the old revisions that are in use.
  const count = kind === "DaemonSet" ? revisions.length - 1 : history.length;
  return limit < 0 ? [] : history.slice(0, Math.max(0, count - limit));
}

export function revisionTemplateOf(revision: Manifest<ControllerRevision>): PodTemplateSpec {
  const { $patch: _directive, ...template } = (revision.data as RevisionData).spec.template;
  return template;
}

export const hashOfRevision = ({ metadata: { labels } }: Manifest<ControllerRevision>): string =>
  labels?.[revisionHashLabel] ?? labels?.[podRevisionLabel] ?? "";

/** A strategic merge patch that `kubectl rollout undo` applies to the workload. */
interface RevisionData {
  readonly spec: { readonly template: PodTemplateSpec & { readonly $patch: "replace" } };
}

/** Sorts the keys, because kubectl compares the bytes with a patch that it builds itself. */
const dataOf = (template: PodTemplateSpec): RevisionData =>
  parseJson(canonicalJson({ spec: { template: { ...template, $patch: "replace" } } })) as RevisionData;

function newRevision<T extends RevisionedWorkload>(
  owner: T,
  resource: ResourceReference<T>,
  revision: Int64,
): Manifest<ControllerRevision> {
  const { name, namespace, annotations } = owner.metadata;
  const template = cloneJson(owner.spec?.template ?? {});
  const hash = podTemplateHash(template, owner.status?.collisionCount);
  const hashLabel = resource.kind === "DaemonSet" ? podRevisionLabel : revisionHashLabel;
  return {
    apiVersion: "apps/v1",
    kind: "ControllerRevision",
    metadata: {
      name: `${name.slice(0, namePrefixLengthMax)}-${hash}`,
      namespace,
      labels: { ...template.metadata?.labels, [hashLabel]: hash },
      // `kubectl rollout history` shows `kubernetes.io/change-cause`.
      ...(annotations ? { annotations: { ...annotations } } : {}),
      ownerReferences: [newControllerRef(owner, { apiVersion: apiVersionOf(resource), kind: resource.kind })],
    },
    data: dataOf(template),
    revision,
  };
}

function byNumber(a: ControllerRevision, b: ControllerRevision): number {
  return compareNumbers(a.revision ?? 0, b.revision ?? 0) || (a.metadata.name < b.metadata.name ? -1 : 1);
}
