import { selfCordonedAnnotation } from "#api/kubun/nodes.ts";
import type { Draft } from "#api/meta/object.ts";
import { parseCidr, duplicateChecker } from "#lib/base/index.ts";
import { validateCidr } from "#api/meta/checks.ts";
import { ageColumn, nameColumn, orNone, textColumn } from "../../columns.ts";
import { findCondition } from "#api/meta/conditions.ts";
import { validateLabelName } from "#api/meta/labels.ts";
import { checkLabelValue } from "#api/meta/names.ts";
import { validateOneOf } from "#api/meta/checks.ts";
import { duplicate, forbiddenField, invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import {
  defineResource,
  proxySubresource,
  statusSubresource,
  separateStatusStrategy,
} from "../../resource-definition.ts";
import type { Node, NodeSpec, NodeStatus, Taint } from "#api/types/core.v1.ts";
import { normalizeResourceList, validateResourceQuantity } from "./pod/resources.ts";
import { taintEffects } from "./pod/validate-scheduling.ts";

export const nodes = defineResource<Node>({
  group: "",
  version: "v1",
  kind: "Node",
  plural: "nodes",
  shortNames: ["no"],
  namespaced: false,
  subresources: [proxySubresource("NodeProxyOptions"), statusSubresource("Node")],
  defaults: ({ spec, status }) => {
    if (spec) alignPodCidrs(spec);
    if (!status) return;
    defaultRequiredFields(status);
    normalizeResourceList(status.capacity);
    if (status.capacity) status.allocatable ??= { ...status.capacity };
    normalizeResourceList(status.allocatable);
  },
  // A create may set the status, because kubelets register their nodes with it.
  prepareForUpdate(next, old) {
    separateStatusStrategy.prepareForUpdate(next, old);
    if (!next.spec?.unschedulable) delete next.metadata.annotations?.[selfCordonedAnnotation];
  },
  prepareForStatusUpdate: separateStatusStrategy.prepareForStatusUpdate,
  validate,
  validateUpdate,
  validateStatusUpdate: (next, old) => [
    ...validateResources(next),
    ...validateAddresses(next),
    ...validateUpdate(next, old),
  ],
  selectableFields: (node) => ({ "spec.unschedulable": String(node.spec?.unschedulable ?? false) }),
  columns: [
    nameColumn,
    textColumn("Status", "Whether the node is ready and schedulable", statusText),
    textColumn("Roles", "Roles of the node, from its labels", rolesText),
    ageColumn,
    textColumn("Version", "Version of the kubelet", (node) => node.status?.nodeInfo?.kubeletVersion ?? ""),
    textColumn("Internal-IP", "Address inside the cluster", (node) => addressOf(node, "InternalIP"), { wide: true }),
    textColumn("External-IP", "Address outside the cluster", (node) => addressOf(node, "ExternalIP"), { wide: true }),
    textColumn("OS-Image", "Operating system", (node) => node.status?.nodeInfo?.osImage || "<unknown>", { wide: true }),
    textColumn("Kernel-Version", "Kernel", (node) => node.status?.nodeInfo?.kernelVersion || "<unknown>", {
      wide: true,
    }),
    textColumn(
      "Container-Runtime",
      "Container runtime and its version",
      (node) => node.status?.nodeInfo?.containerRuntimeVersion || "<unknown>",
      { wide: true },
    ),
  ],
});

/**
 * `podCIDR` equals the first of `podCIDRs`. If both are set and differ, `podCIDR` wins: old clients set only that one.
 */
function alignPodCidrs(spec: NodeSpec): void {
  if (spec.podCIDR && spec.podCIDRs?.[0] !== spec.podCIDR) spec.podCIDRs = [spec.podCIDR];
  else if (!spec.podCIDR && spec.podCIDRs?.[0]) spec.podCIDR = spec.podCIDRs[0];
}

/**
 * A worker could omit these fields, which components on all nodes read. Default them to empty, as Go's decoder does.
 */
function defaultRequiredFields({ addresses = [], conditions = [] }: NodeStatus): void {
  for (const entry of addresses) Object.assign(entry, { type: entry.type ?? "", address: entry.address ?? "" });
  for (const entry of conditions) Object.assign(entry, { type: entry.type ?? "", status: entry.status ?? "" });
}

function statusText(node: Draft<Node>): string {
  const ready = findCondition(node.status?.conditions, "Ready");
  const text = ready ? (ready.status === "True" ? "Ready" : "NotReady") : "Unknown";
  return node.spec?.unschedulable ? `${text},SchedulingDisabled` : text;
}

const rolePrefix = "node-role.kubernetes.io/";

function rolesText(node: Draft<Node>): string {
  const roles = new Set<string>();
  for (const [key, value] of Object.entries(node.metadata.labels ?? {})) {
    if (key.startsWith(rolePrefix) && key.length > rolePrefix.length) roles.add(key.slice(rolePrefix.length));
    else if (key === "kubernetes.io/role" && value !== "") roles.add(value);
  }
  return orNone([...roles].sort().join(","));
}

function addressOf(node: Draft<Node>, type: string): string {
  return orNone(node.status?.addresses?.find((each) => each.type === type)?.address);
}

function validate(node: Draft<Node>): FieldError[] {
  return [
    ...validateTaints(node.spec?.taints),
    ...validateResources(node),
    ...validatePodCidrs(node),
    ...validateAddresses(node),
  ];
}

/** The paths begin with `metadata`, as upstream. */
function validateTaints(taints: readonly Taint[] | undefined): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  for (const [index, taint] of (taints ?? []).entries()) {
    const path = `metadata.taints[${index}]`;
    errors.push(...validateLabelName(taint.key ?? "", `${path}.key`));
    const messages = checkLabelValue(taint.value ?? "");
    if (messages.length > 0) errors.push(invalidValue(`${path}.value`, taint.value, messages.join(";")));
    errors.push(...validateOneOf(`${path}.effect`, taint.effect, taintEffects));
    const pair = `${taint.key}:${taint.effect}`;
    if (seen.has(pair)) {
      errors.push({ ...duplicate(path, taint), detail: "taints must be unique by key and effect pair" });
    }
    seen.add(pair);
  }
  return errors;
}

function validateResources({ status }: Draft<Node>): FieldError[] {
  return (["capacity", "allocatable"] as const).flatMap((list) =>
    Object.entries(status?.[list] ?? {}).flatMap(([name, text]) =>
      validateResourceQuantity(name, text, `status.${list}.${name}`),
    ),
  );
}

function validatePodCidrs({ spec }: Draft<Node>): FieldError[] {
  const cidrs = spec?.podCIDRs ?? [];
  const errors: FieldError[] = [];
  const families = new Set<string>();
  const isRepeated = duplicateChecker(cidrs);
  for (const [index, text] of cidrs.entries()) {
    errors.push(...validateCidr(text, `spec.podCIDRs[${index}]`));
    if (isRepeated(index)) errors.push(duplicate(`spec.podCIDRs[${index}]`, text));
    families.add(parseCidr(text)?.family ?? "");
  }
  if (cidrs.length > families.size) {
    errors.push(invalidValue("spec.podCIDRs", cidrs, "may specify no more than one CIDR for each IP family"));
  }
  return errors;
}

function validateUpdate(next: Draft<Node>, old: Draft<Node>): FieldError[] {
  const errors: FieldError[] = [];
  const cidrs = old.spec?.podCIDRs ?? [];
  if (cidrs.length > 0 && cidrs.join() !== (next.spec?.podCIDRs ?? []).join()) {
    const detail = 'node updates may not change podCIDR except from "" to valid';
    errors.push(forbiddenField("spec.podCIDRs", detail));
  }
  if (old.spec?.providerID && old.spec.providerID !== next.spec?.providerID) {
    const detail = 'node updates may not change providerID except from "" to valid';
    errors.push(forbiddenField("spec.providerID", detail));
  }
  if ((old.spec?.externalID ?? "") !== (next.spec?.externalID ?? "")) {
    errors.push(forbiddenField("spec.externalID", "may not be updated"));
  }
  return errors;
}

function validateAddresses({ status }: Draft<Node>): FieldError[] {
  const addresses = status?.addresses ?? [];
  const isRepeated = duplicateChecker(addresses.map((each) => `${each.type}/${each.address}`));
  return addresses.flatMap((address, index) =>
    isRepeated(index) ? [duplicate(`status.addresses[${index}]`, address)] : [],
  );
}
