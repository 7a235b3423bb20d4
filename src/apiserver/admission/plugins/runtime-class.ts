/**
 * RuntimeClass: applies a RuntimeClass's overhead, node selector and tolerations to its pods.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/runtimeclass
 */
import { type Draft, forbidden, semanticallyEqual } from "#api/index.ts";
import type { Pod, Toleration } from "#api/types/core.v1.ts";
import type { RuntimeClass } from "#api/types/node.v1.ts";
import { cloneJson, getKey } from "#lib/base/index.ts";
import { forResource, type AdmissionPlugin, type AdmissionRequest, type PluginContext } from "../plugin.ts";

const podResource = { group: "", resource: "pods" };
const overheadMismatch = "Pod's Overhead doesn't match RuntimeClass's defined Overhead";

export function runtimeClassAdmission(context: PluginContext): AdmissionPlugin {
  return {
    name: "RuntimeClass",
    isReusable: true,
    operations: ["CREATE"],
    matches: forResource(podResource),
    admit(request) {
      const { spec } = request.object as Draft<Pod>;
      const found = spec && classOf(context, request, spec.runtimeClassName);
      if (spec === undefined || found === undefined) return;
      setOverhead(spec, found, request);
      setScheduling(spec, found, request);
    },
    validate(request) {
      const { spec } = request.object as Draft<Pod>;
      const found = spec && classOf(context, request, spec.runtimeClassName);
      const fixed = found?.overhead?.podFixed;
      if (semanticallyEqual(spec?.overhead ?? {}, fixed ?? {})) return;
      throw refusal(
        request,
        fixed ? overheadMismatch : "Pod Overhead set without corresponding RuntimeClass defined Overhead",
      );
    },
  };
}

type Spec = NonNullable<Draft<Pod>["spec"]>;

function classOf(context: PluginContext, request: AdmissionRequest, name: string | undefined) {
  if (!name) return undefined;
  const key = { namespace: "", name };
  const found = context.get({ group: "node.k8s.io", resource: "runtimeclasses" }, key);
  if (found === undefined) throw refusal(request, `RuntimeClass ${JSON.stringify(name)} not found`);
  return found as Draft<RuntimeClass>;
}

function setOverhead(spec: Spec, { overhead }: Draft<RuntimeClass>, request: AdmissionRequest): void {
  const fixed = overhead?.podFixed;
  if (fixed === undefined) return;
  if (Object.keys(spec.overhead ?? {}).length > 0 && !semanticallyEqual(spec.overhead, fixed))
    throw refusal(request, overheadMismatch);
  spec.overhead = { ...fixed };
}

function setScheduling(spec: Spec, { scheduling }: Draft<RuntimeClass>, request: AdmissionRequest): void {
  if (scheduling === undefined) return;
  for (const [label, value] of Object.entries(scheduling.nodeSelector ?? {})) {
    const own = getKey(spec.nodeSelector, label);
    if (own !== undefined && own !== value) {
      const why = `conflict: runtimeClass.scheduling.nodeSelector[${label}] = ${value}; pod.spec.nodeSelector[${label}] = ${own}`;
      throw forbidden(podResource, request.name, why);
    }
    spec.nodeSelector = { ...spec.nodeSelector, [label]: value };
  }
  for (const added of scheduling.tolerations ?? []) {
    const present = spec.tolerations ?? [];
    if (present.some((each) => covers(each, added))) continue;
    spec.tolerations = [...present.filter((each) => !covers(added, each)), cloneJson(added)];
  }
}

/** Reports whether `wide` tolerates every taint that `narrow` does, for at least as long. */
function covers(wide: Toleration, narrow: Toleration): boolean {
  const coversTaint =
    wide.operator === "Exists"
      ? !wide.key || wide.key === narrow.key
      : narrow.operator !== "Exists" && wide.key === narrow.key && wide.value === narrow.value;
  const coversTime = (wide.tolerationSeconds ?? Infinity) >= (narrow.tolerationSeconds ?? Infinity);
  return coversTaint && coversTime && (!wide.effect || wide.effect === narrow.effect);
}

const refusal = ({ name }: AdmissionRequest, why: string) => forbidden(podResource, name, `pod rejected: ${why}`);
