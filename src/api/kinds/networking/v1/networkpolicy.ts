import { cidrContains, parseCidr } from "#lib/base/index.ts";
import { validateCidr } from "#api/meta/checks.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { toInvalidFieldErrors, validateOptionalOneOf } from "#api/meta/checks.ts";
import { formatLabelSelector, validateLabelSelector } from "#api/meta/labels.ts";
import { checkPortName, checkPortNumber } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type {
  IPBlock,
  NetworkPolicy,
  NetworkPolicyPeer,
  NetworkPolicyPort,
  NetworkPolicySpec,
} from "#api/types/networking.v1.ts";

/** Every node compiles each pair of a peer and a port into a rule. Kubernetes has no such limit. */
const nodeRulesMax = 2_000;

export const networkPolicies = defineResource<NetworkPolicy>({
  group: "networking.k8s.io",
  version: "v1",
  kind: "NetworkPolicy",
  plural: "networkpolicies",
  shortNames: ["netpol"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  hasGeneration: true,
  defaults: (policy) => defaultSpec((policy.spec ??= {})),
  validate: ({ spec }) => validateSpec(spec ?? {}, "spec"),
  columns: [
    nameColumn,
    textColumn("Pod-Selector", "Labels of the pods", ({ spec }) => formatLabelSelector(spec?.podSelector ?? {})),
    ageColumn,
  ],
});

/** Without `policyTypes`, a policy applies to ingress, and to egress only if it has egress rules. */
function defaultSpec(spec: NetworkPolicySpec): void {
  spec.podSelector ??= {};
  for (const rule of [...(spec.ingress ?? []), ...(spec.egress ?? [])]) {
    for (const port of rule.ports ?? []) port.protocol ??= "TCP";
  }
  if (spec.policyTypes?.length) return;
  spec.policyTypes = spec.egress?.length ? ["Ingress", "Egress"] : ["Ingress"];
}

function validateSpec(spec: NetworkPolicySpec, path: string): FieldError[] {
  const { podSelector, ingress = [], egress = [], policyTypes = [] } = spec;
  const errors = [
    ...validateLabelSelector(podSelector, `${path}.podSelector`, { checkValues: true }),
    ...ingress.flatMap(({ ports, from }, index) => validateRule(ports, from, `${path}.ingress[${index}]`, "from")),
    ...egress.flatMap(({ ports, to }, index) => validateRule(ports, to, `${path}.egress[${index}]`, "to")),
  ];
  const ruleCount = [
    ...ingress.map(({ ports, from }) => nodeRuleCount(ports, from)),
    ...egress.map(({ ports, to }) => nodeRuleCount(ports, to)),
  ].reduce((sum, count) => sum + count, 0);
  if (ruleCount > nodeRulesMax) {
    const detail = `the policy has ${ruleCount} combinations of a peer and a port, and may have at most ${nodeRulesMax}; use broader selectors, or port numbers instead of names`;
    errors.push(forbiddenField(path, detail));
  }
  if (policyTypes.length > 2) {
    const detail = "may not specify more than two policyTypes";
    return [...errors, invalidValue(`${path}.policyTypes`, policyTypes, detail)];
  }
  const directions = ["Ingress", "Egress"];
  return [
    ...errors,
    ...policyTypes.flatMap((type, index) =>
      directions.includes(type) ? [] : [notSupported(`${path}.policyTypes[${index}]`, type, directions)],
    ),
  ];
}

/** Counts the pairs of a peer and a port in one rule. All IP blocks count as one peer, and all port numbers as one port. */
function nodeRuleCount(ports: readonly NetworkPolicyPort[] = [], peers: readonly NetworkPolicyPeer[] = []): number {
  const selectors = peers.filter(({ ipBlock }) => !ipBlock).length;
  const names = ports.filter(({ port }) => typeof port === "string").length;
  const peerCount = selectors + Number(selectors < peers.length);
  const portCount = names + Number(names < ports.length);
  return Math.max(peerCount, 1) * Math.max(portCount, 1);
}

function validateRule(
  ports: readonly NetworkPolicyPort[] | undefined,
  peers: readonly NetworkPolicyPeer[] | undefined,
  path: string,
  direction: "from" | "to",
): FieldError[] {
  return [
    ...(ports ?? []).flatMap((port, index) => validatePort(port, `${path}.ports[${index}]`)),
    ...(peers ?? []).flatMap((peer, index) => validatePeer(peer, `${path}.${direction}[${index}]`)),
  ];
}

function validatePort({ protocol, port, endPort }: NetworkPolicyPort, path: string): FieldError[] {
  const errors = validateOptionalOneOf(`${path}.protocol`, protocol, ["TCP", "UDP", "SCTP"]);
  const refuseEnd = (detail: string) =>
    endPort === undefined ? [] : [invalidValue(`${path}.endPort`, endPort, detail)];
  if (port === undefined) return [...errors, ...refuseEnd("may not be specified when `port` is not specified")];
  if (typeof port === "string") {
    return [
      ...errors,
      ...refuseEnd("may not be specified when `port` is non-numeric"),
      ...toInvalidFieldErrors(`${path}.port`, port, checkPortName(port)),
    ];
  }
  errors.push(...toInvalidFieldErrors(`${path}.port`, port, checkPortNumber(port)));
  if (endPort === undefined) return errors;
  if (endPort < port) {
    errors.push(invalidValue(`${path}.endPort`, port, "must be greater than or equal to `port`"));
  }
  return [...errors, ...toInvalidFieldErrors(`${path}.endPort`, endPort, checkPortNumber(endPort))];
}

function validatePeer({ podSelector, namespaceSelector, ipBlock }: NetworkPolicyPeer, path: string): FieldError[] {
  const errors = [
    ...validateLabelSelector(podSelector, `${path}.podSelector`, { checkValues: true }),
    ...validateLabelSelector(namespaceSelector, `${path}.namespaceSelector`, { checkValues: true }),
    ...(ipBlock ? validateIpBlock(ipBlock, `${path}.ipBlock`) : []),
  ];
  if (!podSelector && !namespaceSelector && !ipBlock) errors.push(required(path, "must specify a peer"));
  if (ipBlock && (podSelector || namespaceSelector)) {
    errors.push(forbiddenField(path, "may not specify both ipBlock and another peer"));
  }
  return errors;
}

function validateIpBlock({ cidr = "", except = [] }: Partial<IPBlock>, path: string): FieldError[] {
  if (cidr === "") return [required(`${path}.cidr`)];
  const block = parseCidr(cidr);
  if (!block) return validateCidr(cidr, `${path}.cidr`);
  return except.flatMap((text, index) => {
    const field = `${path}.except[${index}]`;
    const hole = parseCidr(text);
    if (!hole) return validateCidr(text, field);
    const isInside = cidrContains(block, hole) && hole.prefixLength > block.prefixLength;
    return isInside ? [] : [invalidValue(field, text, "must be a strict subset of `cidr`")];
  });
}
