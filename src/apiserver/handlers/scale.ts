/**
 * `/scale`: reads and sets the replicas of any workload.
 *
 * @see k8s.io/kubernetes/pkg/registry/apps/deployment/storage
 */
import { cloneJson, type DeepReadonly } from "#lib/base/index.ts";
import {
  ageColumn,
  badRequest,
  checkApplyConfiguration,
  defineResource,
  groupVersion,
  internalError,
  invalid,
  invalidValue,
  type KubeObject,
  methodNotAllowed,
  nameColumn,
  numberColumn,
  type ResourceDefinition,
  resolveStructType,
} from "#api/index.ts";
import type { Scale } from "#api/types/autoscaling.v1.ts";
import { checkPreconditions, type StoredObject } from "../registry/object-store.ts";
import { resourceName } from "../registry/keys.ts";
import { mutableCopyOf } from "../registry/copy.ts";
import { checkResourceVersion, mainStrategy } from "../registry/update-strategy.ts";
import { readApplyBody } from "./write/apply.ts";
import { decodeKind, isDryRun } from "./write/decode.ts";
import { isApply } from "./write/field-manager.ts";
import { readPatchOf } from "./write/patch.ts";
import { admitVirtualObject, checkName, setNamespace, writeRequest, type ResourceRequest } from "./request.ts";
import { scaleFieldsOf } from "./scale-fields.ts";
import { derivedResponse } from "./response/responses.ts";

const scaleType = "autoscaling/v1.Scale";
/** Stands for missing replicas in a custom resource, because a Scale cannot distinguish them from zero. */
const unsetReplicas = -(2 ** 31);

/** Used only for printing; Scales have no URL of their own. */
const scales = defineResource<Scale & KubeObject>({
  group: "autoscaling",
  version: "v1",
  kind: "Scale",
  plural: "scales",
  namespaced: true,
  type: scaleType,
  verbs: [],
  columns: [
    nameColumn,
    numberColumn("Desired", "Desired number of replicas", ({ spec }) => spec?.replicas ?? 0),
    numberColumn("Available", "Current number of replicas", ({ status }) => status?.replicas ?? 0),
    ageColumn,
  ],
});

export async function handleScale(request: ResourceRequest): Promise<Response> {
  const { parts, definition, info, context } = request;
  switch (info.verb) {
    case "get":
      return answer(request, await parts.registry.get(definition, info));
    case "update": {
      const scale = await decodeKind<Scale>(context, scaleType);
      return rescale(request, () => ({ scale: cloneJson(scale) }));
    }
    case "patch": {
      if (isApply(context)) return applyScale(request);
      const apply = await readPatchOf<Scale>(context, scaleType);
      return rescale(request, async (scale) => ({ scale: await apply(scale, 0) }));
    }
    default:
      throw methodNotAllowed(resourceName(definition), context.request.method.toLowerCase());
  }
}

/** The field manager becomes the owner of the replicas field of the scaled object. */
async function applyScale(request: ResourceRequest): Promise<Response> {
  const { parts, definition } = request;
  const { configuration, write, checkStrictly } = await readApplyBody(request);
  checkApplyConfiguration(configuration, scales, resolveStructType(scaleType));
  const { spec, metadata } = configuration as unknown as Scale;
  const wanted = { apiVersion: groupVersion(definition), kind: definition.kind, metadata: {} };
  if (spec?.replicas !== undefined) scaleFieldsOf(definition).setWanted(wanted, spec.replicas);
  return rescale(request, async (_, current) => {
    const next = await parts.fieldOwners.apply(definition, current, wanted, write);
    checkStrictly();
    const scale = { ...scaleOf(definition, next), metadata: { ...metadata } };
    return { scale, managedFields: next.metadata.managedFields ?? [] };
  });
}

interface Rescaling {
  readonly scale: Scale;
  /** If undefined, ownership is derived from the change to the replicas. */
  readonly managedFields?: KubeObject["metadata"]["managedFields"];
}

/** Admission sees the Scale, not the scaled object. */
async function rescale(
  request: ResourceRequest,
  change: (scale: Scale, current: DeepReadonly<KubeObject>) => Rescaling | Promise<Rescaling>,
): Promise<Response> {
  const { parts, definition, info, context } = request;
  const dryRun = isDryRun(context);
  const write = writeRequest(request, dryRun);
  const stored = await parts.registry.replace(
    definition,
    info,
    async (current, bytes) => {
      const old = scaleOf(definition, current);
      const { scale, managedFields } = await change(old, current);
      const { uid, resourceVersion } = scale.metadata;
      if (uid) checkPreconditions(definition, current, { uid });
      checkName(scale as KubeObject, info.name);
      setNamespace(scale as KubeObject, definition, info.namespace);
      await admitVirtualObject(request, {
        operation: "UPDATE",
        object: scale as KubeObject,
        old: old as KubeObject,
        dryRun,
      });
      const replicas = scale.spec?.replicas ?? 0;
      if (replicas === unsetReplicas && definition.custom)
        throw badRequest(`${replicasField(definition)} cannot be empty`);
      checkReplicas(info.name, replicas);
      const next = mutableCopyOf(current);
      scaleFieldsOf(definition).setWanted(next, replicas);
      // A Scale needs no resourceVersion, even if the scaled object does.
      if (resourceVersion) next.metadata.resourceVersion = resourceVersion;
      checkResourceVersion(definition, next, current);
      if (managedFields) next.metadata.managedFields = managedFields;
      else await parts.registry.setOwners(definition, next, current as KubeObject, write, bytes);
      await parts.registry.prepare(
        definition,
        next,
        current as KubeObject,
        { ...write, strategy: mainStrategy },
        bytes,
      );
      return next;
    },
    write,
  );
  return answer(request, stored);
}

const replicasField = ({ custom }: ResourceDefinition): string =>
  `the spec replicas field ${JSON.stringify(custom?.scale?.specReplicasPath)}`;

function checkReplicas(name: string, replicas: number): void {
  if (replicas >= 0) return;
  const error = invalidValue("spec.replicas", replicas, "must be greater than or equal to 0");
  throw invalid({ group: "autoscaling", kind: "Scale", name }, [error]);
}

function answer({ parts, definition, context }: ResourceRequest, stored: StoredObject): Response {
  const scale = scaleOf(definition, parts.registry.decode(definition, stored));
  if (scale.spec!.replicas === unsetReplicas)
    throw internalError(new Error(`${replicasField(definition)} does not exist`));
  return derivedResponse(context, scales, scale as Scale & KubeObject);
}

function scaleOf(definition: ResourceDefinition, object: DeepReadonly<KubeObject>): Scale {
  const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata;
  const { wanted = unsetReplicas, present, selector } = scaleFieldsOf(definition).read(object as KubeObject);
  return {
    kind: "Scale",
    apiVersion: "autoscaling/v1",
    metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
    spec: { replicas: wanted },
    status: { replicas: present, selector },
  };
}
