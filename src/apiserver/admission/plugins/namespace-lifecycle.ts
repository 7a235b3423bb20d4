/**
 * NamespaceLifecycle: rejects new objects in a missing or terminating namespace, and protects system namespaces from
 * deletion.
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/namespace/lifecycle
 */
import { ApiError, type Draft, forbidden, notFound } from "#api/index.ts";
import type { Namespace } from "#api/types/core.v1.ts";
import { resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";

const undeletable: ReadonlySet<string> = new Set(["default", "kube-system", "kube-public"]);
const namespaces = { group: "", resource: "namespaces" };

export function namespaceLifecycle(context: PluginContext): AdmissionPlugin {
  async function check(request: AdmissionRequest): Promise<void> {
    const { operation, definition, name } = request;
    if (operation === "DELETE") {
      const isNamespace = definition.group === "" && definition.plural === "namespaces";
      if (isNamespace && undeletable.has(name)) throw forbidden(namespaces, name, "this namespace may not be deleted");
      return;
    }
    if (!definition.namespaced) return;
    const namespace = (await context.namespace(request.namespace)) as Draft<Namespace> | undefined;
    if (namespace === undefined) throw notFound(namespaces, request.namespace);
    if (namespace.status?.phase === "Terminating" || namespace.metadata.deletionTimestamp !== undefined) {
      throw terminating(request);
    }
  }
  return {
    name: "NamespaceLifecycle",
    isReusable: true,
    operations: ["CREATE", "DELETE"],
    matches: () => true,
    admit: check,
    // The namespace controller does not wait for requests in flight, whose objects would outlive the namespace.
    recheck: check,
  };
}

function terminating({ definition, name, namespace }: AdmissionRequest): ApiError {
  const why = `unable to create new content in namespace ${namespace} because it is being terminated`;
  const { status } = forbidden(resourceName(definition), name, why);
  const cause = {
    reason: "NamespaceTerminating",
    message: `namespace ${namespace} is being terminated`,
    field: "metadata.namespace",
  };
  return new ApiError({ ...status, details: { ...status.details, causes: [cause] } });
}
