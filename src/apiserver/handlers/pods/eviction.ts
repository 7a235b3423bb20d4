/**
 * `POST pods/x/eviction`: a deletion that a PodDisruptionBudget may reject. The budget update, the pod condition and
 * the deletion are one transaction, so a failed eviction changes nothing.
 *
 * @see k8s.io/kubernetes/pkg/registry/core/pod/storage
 */
import { formatTime, invalid, invalidValue, type KubeObject, methodNotAllowed, setCondition } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { DeleteOptions } from "#api/types/meta.v1.ts";
import { decodeKind, isDryRun, unsafeDeleteOption } from "../write/decode.ts";
import { resolveDeleteOptions } from "../write/delete.ts";
import { admitVirtualObject, checkName, setNamespace, writeRequest, type ResourceRequest } from "../request.ts";
import { jsonResponse, successStatus } from "../response/responses.ts";

interface Eviction extends KubeObject {
  deleteOptions?: DeleteOptions;
}

export async function handleEviction(request: ResourceRequest): Promise<Response> {
  const { parts, context, info, definition } = request;
  if (info.verb !== "create") {
    throw methodNotAllowed({ group: "", resource: "pods" }, context.request.method.toLowerCase());
  }
  const eviction = await decodeKind<Eviction>(context, "policy/v1.Eviction");
  checkName(eviction, info.name);
  setNamespace(eviction, definition, info.namespace);
  if (eviction.deleteOptions?.[unsafeDeleteOption]) {
    const error = invalidValue(`deleteOptions.${unsafeDeleteOption}`, true, "can not be set for pod eviction");
    throw invalid({ group: "policy", kind: "Eviction", name: info.name }, [error]);
  }
  const dryRun = isDryRun(context, eviction.deleteOptions?.dryRun);
  await admitVirtualObject(request, { operation: "CREATE", object: eviction, dryRun });
  const deletion = {
    ...resolveDeleteOptions(definition, eviction.deleteOptions ?? {}),
    prepare: (pod: KubeObject) => setDisruptionTarget(pod as Pod, context.nowMs),
    reserve: (pod: KubeObject) => parts.disruptionBudgets.reserve(pod as Pod, context.nowMs),
  };
  await parts.registry.remove(definition, info, deletion, writeRequest(request, dryRun));
  return jsonResponse(context, successStatus(undefined, 201), 201);
}

function setDisruptionTarget(pod: Pod, nowMs: number): void {
  const condition = {
    type: "DisruptionTarget",
    status: "True",
    reason: "EvictionByEvictionAPI",
    message: "Eviction API: evicting",
  } as const;
  const conditions = setCondition(pod.status?.conditions, condition, formatTime(nowMs));
  pod.status = { ...pod.status, conditions };
}
