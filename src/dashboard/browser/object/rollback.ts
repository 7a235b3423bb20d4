/** Rolls a workload back to an earlier revision. */
import { h } from "preact";
import { objectPath } from "#api/client/index.ts";
import {
  findDeletedPodDependencies,
  formatLabelSelector,
  type KubeList,
  type KubeObject,
  type PodDependency,
} from "#api/index.ts";
import type { ControllerRevision, Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import { lookupTable } from "#lib/base/index.ts";
import { previousVersionOf, type Revision, revisionsOf } from "../../model/changes.ts";
import { wellKnownResources, type Resource } from "../../model/resources.ts";
import { imagesOf } from "../../model/summaries.ts";
import { showConfirmation } from "../components/dialogs.tsx";
import { requestJson } from "../state/api.ts";
import { resourceForKind } from "../state/discovery.ts";
import { resourceListPath } from "../state/lists.ts";
import { t } from "../state/preferences.ts";
import type { KindViewProps } from "./view.ts";
import { changeObject, followRollout } from "./writes.ts";
import { lazy } from "../components/basics.tsx";

const RevisionDiff = lazy(async () => (await import("../editor/revision-diff.tsx")).RevisionDiff);

/** For each kind with rollouts, the resource that stores its revisions. */
export const revisionResources = lookupTable<Resource<ReplicaSet | ControllerRevision>>({
  Deployment: wellKnownResources.replicaSets,
  StatefulSet: wellKnownResources.controllerRevisions,
  DaemonSet: wellKnownResources.controllerRevisions,
});

export function workloadSelectorOf({ metadata: { namespace }, spec }: Deployment) {
  return { namespace, labelSelector: formatLabelSelector(spec?.selector) };
}

/** Offers to roll back to the previous version. Rejects if there is none. */
export async function confirmRolloutUndo(props: KindViewProps<Deployment>): Promise<void> {
  const { resource, object } = props;
  const { items } = await requestJson<KubeList<ReplicaSet>>(
    resourceListPath(revisionResources[resource.kind]!, workloadSelectorOf(object)),
  );
  const previous = previousVersionOf(revisionsOf(object, items));
  if (previous === undefined) throw new Error(t.noEarlierRevision(object.metadata.name));
  confirmRollback(props, previous);
}

export function confirmRollback({ resource, object }: KindViewProps<Deployment>, revision: Revision): void {
  const { number, template, rollback } = revision;
  const { name = "", namespace } = object.metadata;
  const accept = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
  const get = (source: PodDependency) =>
    requestJson<KubeObject>(objectPath(resourceForKind({ kind: source.kind })!, { name: source.name, namespace }), {
      accept,
    });
  const act = async () => {
    // As with kubectl, a rollback needs no permission to read Secrets.
    const missing = template?.spec ? await findDeletedPodDependencies(template.spec, get, () => undefined) : [];
    if (missing.length > 0) throw new Error(t.revisionLacks(missing.join(", ")));
    const reviewed = ({ metadata, spec }: Deployment) => [metadata.annotations, spec.template];
    return followRollout({ resource, object: await changeObject({ resource, object }, rollback, { reviewed }) });
  };
  showConfirmation({
    title: t.rollbackPrompt(name, number),
    text: imagesOf(template).join(", "),
    details: h(RevisionDiff, { current: object.spec.template, revision }),
    verb: t.rollBack,
    act,
  });
}
