/**
 * Priority: sets a pod's priority and preemption policy from its PriorityClass, and allows at most one default class.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/priority
 */
import { type Draft, forbidden } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { PriorityClass } from "#api/types/scheduling.v1.ts";
import { resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";

const classes = { group: "scheduling.k8s.io", resource: "priorityclasses" };
const podResource = { group: "", resource: "pods" };
/** Pods can use these classes before the PriorityClass objects exist. */
export const systemPriorityClasses: ReadonlyMap<string, number> = new Map([
  ["system-cluster-critical", 2_000_000_000],
  ["system-node-critical", 2_000_001_000],
]);
const defaultPolicy = "PreemptLowerPriority";

export function priorityAdmission(context: PluginContext): AdmissionPlugin {
  return {
    name: "Priority",
    isReusable: true,
    operations: ["CREATE", "UPDATE"],
    matches: ({ definition, subresource }) =>
      subresource === "" &&
      ((definition.group === "" && definition.plural === "pods") ||
        (definition.group === classes.group && definition.plural === classes.resource)),
    admit(request) {
      if (request.definition.plural !== "pods") return;
      if (request.operation === "CREATE") admitPod(context, request);
      else keepPriority(request);
    },
    validate(request) {
      if (request.definition.plural === classes.resource) checkDefault(context, request);
    },
  };
}

function admitPod(context: PluginContext, { object, name }: AdmissionRequest): void {
  const { spec } = object as Draft<Pod>;
  if (spec === undefined) return;
  const { value, preemptionPolicy = defaultPolicy, className } = podPriority(context, spec.priorityClassName, name);
  if (className !== undefined) spec.priorityClassName = className;
  if (spec.priority !== undefined && spec.priority !== value) {
    throw forbidden(podResource, name, providedText("integer value of priority", spec.priority, value));
  }
  if (spec.preemptionPolicy !== undefined && spec.preemptionPolicy !== preemptionPolicy) {
    const text = providedText("string value of PreemptionPolicy", spec.preemptionPolicy, preemptionPolicy);
    throw forbidden(podResource, name, text);
  }
  spec.priority = value;
  spec.preemptionPolicy = preemptionPolicy as NonNullable<typeof spec.preemptionPolicy>;
}

/** `kubectl replace` sends the user's manifest, which lacks the fields that this plugin set. */
function keepPriority({ object, old }: AdmissionRequest): void {
  const { spec } = object as Draft<Pod>;
  const { priority, preemptionPolicy } = (old as Draft<Pod>).spec ?? {};
  if (spec === undefined) return;
  if (priority !== undefined) spec.priority ??= priority;
  if (preemptionPolicy !== undefined) spec.preemptionPolicy ??= preemptionPolicy;
}

function providedText(what: string, given: string | number, computed: string | number): string {
  return `the ${what} (${given}) must not be provided in pod spec; priority admission controller computed ${computed} from the given PriorityClass name`;
}

interface PodPriority {
  readonly value: number;
  readonly preemptionPolicy?: string | undefined;
  readonly className?: string;
}

function podPriority(context: PluginContext, className: string | undefined, podName: string): PodPriority {
  if (className) {
    const found = context.get(classes, { namespace: "", name: className }) as Draft<PriorityClass> | undefined;
    const value = found === undefined ? systemPriorityClasses.get(className) : (found.value ?? 0);
    if (value === undefined) throw forbidden(podResource, podName, `no PriorityClass with name ${className} was found`);
    return { value, preemptionPolicy: found?.preemptionPolicy };
  }
  const found = defaultClass(context.list(classes, "") as readonly PriorityClass[]);
  if (found === undefined) return { value: 0 };
  return { value: found.value ?? 0, preemptionPolicy: found.preemptionPolicy, className: found.metadata.name! };
}

/** If several classes are marked as default, the lowest value wins, as upstream. */
function defaultClass(all: readonly Draft<PriorityClass>[]): Draft<PriorityClass> | undefined {
  return all.filter(({ globalDefault }) => globalDefault).sort((a, b) => (a.value ?? 0) - (b.value ?? 0))[0];
}

function checkDefault(context: PluginContext, { definition, object, name }: AdmissionRequest): void {
  if (!(object as Draft<PriorityClass>).globalDefault) return;
  const present = defaultClass(context.list(classes, "") as readonly PriorityClass[]);
  if (present === undefined || present.metadata.name === name) return;
  const why = `PriorityClass ${present.metadata.name} is already marked as default. Only one default can exist`;
  throw forbidden(resourceName(definition), name, why);
}
