/**
 * Accepts CRD names, and deletes a CRD's custom resources before the CRD itself is removed.
 *
 * @see k8s.io/apiextensions-apiserver/pkg/controller
 */
import { equalJson } from "#lib/base/index.ts";
import { formatTime, isConditionTrue, type LiveObject, parseTime, resources, setCondition } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import {
  collectionPath,
  resourceReferences,
  type Client,
  type ReconcileResult,
  type ResourceReference,
} from "#api/client/index.ts";
import {
  watch,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
} from "../controller.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import { AcceptedNames } from "./accepted-names.ts";

const { customResourceDefinitions: resource } = resourceReferences;
const cleanupFinalizer = "customresourcecleanup.apiextensions.k8s.io";

/** While finalizers block the deletion of custom resources, the polling interval grows between these bounds. */
const pollMsMin = 500;
const pollMsMax = 5_000;

export const customResourceDefinitionController: ControllerDescriptor = {
  name: "customresourcedefinition-controller",
  concurrency: 8,
  isAlwaysOn: true,
  permissions: [
    { apiGroups: [resource.group], resources: [resource.plural], verbs: ["get", "list", "watch"] },
    { apiGroups: [resource.group], resources: [`${resource.plural}/status`], verbs: ["update"] },
    { apiGroups: ["*"], resources: ["*"], verbs: ["delete", "deletecollection", "list"] },
  ],
  setUp,
};

function setUp({ client, world, informers }: ControllerContext): ControllerImplementation {
  const definitions = informers.informer<LiveObject>(resource, { metadataOnly: true });
  let reading: Promise<AcceptedNames> | undefined;
  let enqueue: (name: string) => void = () => undefined;

  /** Loads the names once. If that fails, the next reconcile retries. */
  const acceptedNames = () =>
    (reading ??= AcceptedNames.read(client, world.clock).catch((error: unknown) => {
      reading = undefined;
      throw error;
    }));

  async function reconcile(name: string): Promise<ReconcileResult> {
    const accepted = await acceptedNames();
    if (accepted.isSettled(name, definitions.get(name)?.metadata.resourceVersion)) return;
    const definition = await undefinedIfNotFound(client.get(resource, { name }));
    if (definition === undefined) {
      accepted.remove(name).forEach(enqueue);
      return undefined;
    }
    if (definition.metadata.deletionTimestamp) return cleanUp(client, definition, world.clock.now());
    const before = accepted.namesOf(name);
    const next = accepted.accept(definition);
    // Another CRD may be waiting for a name that this CRD just released.
    const hasChanged = before !== undefined && !equalJson(before, accepted.namesOf(name));
    if (hasChanged) accepted.unsettledIn(definition.spec.group).forEach(enqueue);
    const written = next && (await writeStatus(client, next));
    if (written) accepted.settle(written);
  }

  const changes = watch(definitions, ({ metadata }) => [metadata.name]);
  const start = (add: (key: string) => void) => {
    enqueue = add;
    return changes.start(add);
  };
  return { watches: [{ synced: changes.synced, start }], reconcile };
}

function writeStatus(client: Client, next: CustomResourceDefinition): Promise<CustomResourceDefinition | undefined> {
  return ignoreConflictOrNotFound(client.update(resource, next, { subresource: "status" }));
}

/** Deletes the custom resources, then removes the CRD's cleanup finalizer. */
async function cleanUp(client: Client, definition: CustomResourceDefinition, nowMs: number): Promise<ReconcileResult> {
  const { metadata, status } = definition;
  if (!metadata.finalizers?.includes(cleanupFinalizer)) return;
  const withTerminating = (condition: Record<"status" | "reason" | "message", string>): CustomResourceDefinition => {
    const conditions = setCondition(status?.conditions, { type: "Terminating", ...condition }, formatTime(nowMs));
    return { ...definition, status: { ...status, conditions } };
  };
  const pollMs = Math.min(Math.max((nowMs - parseTime(metadata.deletionTimestamp)!) / 4, pollMsMin), pollMsMax);
  const unserved = whyUnserved(definition);
  if (unserved === undefined && (await deleteObjects(client, definition))) {
    const message = "CustomResource deletion is in progress";
    const next = withTerminating({ status: "True", reason: "InstanceDeletionInProgress", message });
    if (!equalJson(next.status, status)) await writeStatus(client, next);
    return { requeueAfterMs: pollMs };
  }
  const next = withTerminating({
    status: "False",
    ...(unserved ?? { reason: "InstanceDeletionCompleted", message: "removed all instances" }),
  });
  const finalizers = metadata.finalizers.filter((each) => each !== cleanupFinalizer);
  const written = await writeStatus(client, { ...next, metadata: { ...metadata, finalizers } });
  if (written === undefined) return { requeueAfterMs: pollMs };
}

/**
 * Returns the reason that the CRD cannot have objects. If it overlaps a built-in resource, the objects at its path are
 * not its own.
 */
function whyUnserved({ spec: { group, names }, status }: CustomResourceDefinition) {
  if (resources.some((each) => each.group === group && (each.plural === names.plural || each.kind === names.kind))) {
    return { reason: "OverlappingBuiltInResource", message: "instances overlap with built-in resources in storage" };
  }
  if (isConditionTrue(status?.conditions, "Established")) return undefined;
  return { reason: "NeverEstablished", message: "resource was never established" };
}

/** Returns true if any objects remain. */
async function deleteObjects(client: Client, { spec }: CustomResourceDefinition): Promise<boolean> {
  const objects: ResourceReference<LiveObject> = {
    group: spec.group,
    // Reading the storage version does not need the conversion webhook, which may already be deleted.
    version: spec.versions.find(({ storage }) => storage)!.name,
    plural: spec.names.plural,
    kind: spec.names.kind,
    namespaced: spec.scope === "Namespaced",
  };
  await client.raw(collectionPath(objects), { method: "DELETE" });
  const { items } = await client.list(objects, { metadataOnly: true, limit: 1 });
  return items.length > 0;
}
