/**
 * `POST pods/x/binding` and `POST bindings`: assigns a pod to a node.
 *
 * @see k8s.io/kubernetes/pkg/registry/core/pod/storage
 */
import {
  badRequest,
  checkDns1123Subdomain,
  conflict,
  formatTime,
  invalid,
  invalidValue,
  methodNotAllowed,
  required,
  setCondition,
  type KubeObject,
} from "#api/index.ts";
import type { Binding, Pod, PodCondition } from "#api/types/core.v1.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import { shallowCopyOf } from "../../registry/copy.ts";
import { internalStrategy, prepareUpdate } from "../../registry/update-strategy.ts";
import { decodeKind, isDryRun } from "../write/decode.ts";
import { admitVirtualObject, checkName, setNamespace, writeRequest, type ResourceRequest } from "../request.ts";
import { jsonResponse, successStatus } from "../response/responses.ts";

const pods = { group: "", resource: "pods" };
/** The resource named in conflict errors. */
const podBindings = { group: "", resource: "pods/binding" };

export async function handleBinding(request: ResourceRequest): Promise<Response> {
  const { context, info } = request;
  if (info.verb !== "create") throw methodNotAllowed(pods, context.request.method.toLowerCase());
  const binding = await decodeKind<Binding>(context, "core/v1.Binding");
  checkName(binding, info.name);
  return bindPodToNode(request, binding);
}

/** `request` names the pod or the collection of bindings. */
export async function bindPodToNode(request: ResourceRequest, binding: Binding): Promise<Response> {
  const { parts, context, info } = request;
  const dryRun = isDryRun(context);
  const definition = parts.versions.find({ group: "", version: "v1", resource: "pods" })!;
  setNamespace(binding as KubeObject, definition, info.namespace);
  const { name = "", uid, resourceVersion } = binding.metadata;
  const ofPod = { ...request, definition, info: { ...info, name, subresource: "binding" } };
  const creation = { operation: "CREATE", object: binding as KubeObject, dryRun } as const;
  // A request for `bindings` is admitted under both names, so that it cannot bypass a policy for either.
  if (info.subresource === "") await admitVirtualObject({ ...request, info: { ...info, name } }, creation);
  await admitVirtualObject(ofPod, creation);
  checkTarget(binding);
  const write = {
    ...writeRequest(request, dryRun),
    preconditions: { ...(uid ? { uid } : {}), ...(resourceVersion ? { resourceVersion } : {}) },
  };
  const change = (current: DeepReadonly<KubeObject>): KubeObject => {
    const pod = assign(shallowCopyOf(current) as Pod, binding, context.nowMs);
    prepareUpdate(definition, pod, current, { ...write, strategy: internalStrategy });
    return pod;
  };
  await parts.registry.replace(definition, { namespace: info.namespace, name }, change, write);
  return jsonResponse(context, successStatus(undefined, 201), 201);
}

function checkTarget({ metadata, target }: Binding): void {
  const of = { group: "", kind: "Binding", name: metadata.name ?? "" };
  if (target?.kind && target.kind !== "Node") {
    throw badRequest(`invalid target kind ${JSON.stringify(target.kind)}: must be "Node"`);
  }
  if (!target?.name) throw invalid(of, [required("target.name")]);
  const messages = checkDns1123Subdomain(target.name);
  if (messages.length > 0) throw invalid(of, [invalidValue("target.name", target.name, messages.join("; "))]);
}

function assign(pod: Pod, binding: Binding, nowMs: number): KubeObject {
  const { name = "" } = pod.metadata;
  if (pod.metadata.deletionTimestamp !== undefined) {
    throw conflict(podBindings, name, `pod ${name} is being deleted, cannot be assigned to a host`);
  }
  if (pod.spec?.nodeName) {
    throw conflict(podBindings, name, `pod ${name} is already assigned to node ${JSON.stringify(pod.spec.nodeName)}`);
  }
  if ((pod.spec?.schedulingGates ?? []).length > 0) {
    throw conflict(podBindings, name, `pod ${name} has non-empty .spec.schedulingGates`);
  }
  const { annotations, labels } = binding.metadata;
  if (annotations) pod.metadata.annotations = { ...pod.metadata.annotations, ...annotations };
  if (labels) pod.metadata.labels = { ...pod.metadata.labels, ...labels };
  pod.spec.nodeName = binding.target.name!;
  const now = formatTime(nowMs);
  const scheduled: PodCondition = { type: "PodScheduled", status: "True", lastTransitionTime: now };
  const conditions = setCondition(pod.status?.conditions, scheduled, now);
  // A bound pod does not wait for its nominated node.
  const { nominatedNodeName: _, ...status } = pod.status ?? {};
  pod.status = { ...status, conditions };
  return pod;
}
