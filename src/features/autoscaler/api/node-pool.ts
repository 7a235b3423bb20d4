/** The NodePool kind: machines that the cluster creates when pods do not fit, and deletes when they are idle. */
import {
  conditionsProperty,
  countProperty,
  defineBundledKind,
  objectProperty,
  readyColumn,
  stringProperty,
} from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import type { Taint } from "#api/types/core.v1.ts";
import type { Condition } from "#api/types/meta.v1.ts";

export interface NodePool extends LiveObject {
  readonly spec: NodePoolSpec;
  readonly status?: NodePoolStatus;
}

/** The schema below describes the fields and sets defaults for the optional ones. */
export interface NodePoolSpec {
  readonly minNodes: number;
  readonly maxNodes: number;
  readonly capacity: Readonly<Record<string, string | number>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly taints?: readonly Taint[];
  readonly price: number;
  readonly startTimeoutSeconds: number;
  readonly scaleDown: {
    readonly idleSeconds: number;
    readonly cooldownSeconds: number;
    readonly utilizationThresholdPercent: number;
  };
  /** Exactly one provider must be set. */
  readonly provider: {
    readonly command?: { readonly name: string; readonly args?: readonly string[] };
    readonly webhook?: { readonly url: string; readonly caBundle?: string; readonly tokenFile?: string };
    readonly ssh?: {
      readonly user: string;
      readonly keyFile: string;
      readonly machines: readonly { readonly host: string; readonly mac?: string }[];
    };
    readonly local?: Readonly<Record<string, never>>;
  };
}

export interface NodePoolStatus {
  readonly observedGeneration?: number;
  readonly nodes?: number;
  readonly machines?: readonly Machine[];
  /** The allocatable resources that the newest node actually reported. They override `spec.capacity`. */
  readonly allocatable?: Readonly<Record<string, string>>;
  /** Consecutive machines that failed to become nodes. `retryTime` is when the pool will be tried again. */
  readonly failures?: number;
  readonly retryTime?: string;
  readonly lastScaleUpTime?: string;
  readonly conditions?: Condition[];
}

const machineStates = ["Starting", "Running", "Unneeded", "Draining", "Deleting"] as const;

export interface Machine {
  /** Also the name of the machine's Node. */
  readonly name: string;
  readonly state: (typeof machineStates)[number];
  readonly lastTransitionTime: string;
  /** The machine's address, for providers with a fixed set of hosts. */
  readonly host?: string;
}

const described = (description: string, schema: JSONSchemaProps): JSONSchemaProps => ({ ...schema, description });
const matching = (pattern: string): JSONSchemaProps => ({ ...stringProperty, pattern, maxLength: 253 });
const mapOf = (values: JSONSchemaProps): JSONSchemaProps => ({ type: "object", additionalProperties: values });
const listOf = (items: JSONSchemaProps): JSONSchemaProps => ({ type: "array", items });

const amount = { "x-kubernetes-int-or-string": true, pattern: "^[0-9]+(\\.[0-9]+)?(m|k|[MGTP]|[KMGTP]i)?$" };
const labelValue = matching("^([A-Za-z0-9]([-\\w.]{0,61}[A-Za-z0-9])?)?$");
const labelKey = matching("^([a-z0-9][-a-z0-9.]*/)?[A-Za-z0-9]([-\\w.]{0,61}[A-Za-z0-9])?$");
const effect = { ...stringProperty, enum: ["NoSchedule", "PreferNoSchedule", "NoExecute"] };
/** A plain file name, not a path, so that the API cannot be used to run or read other files on a server. */
const file = (what: string) => described(`${what} in <data-dir>/providers on each server.`, matching("^\\w[-\\w.]*$"));
const host = matching("^[A-Za-z0-9][-A-Za-z0-9.:]*$");
const mac = described(
  "MAC address for Wake-on-LAN. If set, the machine is powered off when idle.",
  matching("^([0-9a-fA-F]{2}:){5}[0-9a-fA-F]{2}$"),
);

const provider = objectProperty({
  command: described(
    "An executable that is called with create or delete.",
    objectProperty({ name: file("The executable"), args: listOf(stringProperty) }, ["name"]),
  ),
  webhook: described(
    "A server that receives a POST for each machine to create or delete.",
    objectProperty(
      {
        url: matching("^(https://|http://(127\\.0\\.0\\.1|localhost)[:/])"),
        caBundle: { ...stringProperty, format: "byte" },
        tokenFile: file("A file with a bearer token"),
      },
      ["url"],
    ),
  ),
  ssh: described(
    "Machines that have the agent binary installed and are reachable over SSH.",
    objectProperty(
      {
        user: { ...matching("^[a-z_][-\\w]*$"), default: "root" },
        keyFile: file("The private key"),
        machines: { ...listOf(objectProperty({ host, mac }, ["host"])), minItems: 1 },
      },
      ["keyFile", "machines"],
    ),
  ),
  local: described("Agents in network namespaces on the server, for tests and laptops.", { type: "object" }),
});

const scaleDown = objectProperty({
  idleSeconds: described("How long a node must be unneeded before it is removed.", { ...countProperty, default: 300 }),
  cooldownSeconds: described("How long after a scale-up no node is removed.", { ...countProperty, default: 300 }),
  utilizationThresholdPercent: described(
    "Pods are moved only off nodes whose CPU and memory requests are below this percentage.",
    {
      ...countProperty,
      maximum: 100,
      default: 70,
    },
  ),
});

const spec = objectProperty(
  {
    minNodes: { ...countProperty, default: 0 },
    maxNodes: { ...countProperty, maximum: 1000 },
    capacity: described("A node's allocatable resources: cpu, memory and others.", {
      ...mapOf(amount),
      required: ["cpu", "memory"],
    }),
    labels: mapOf(labelValue),
    taints: listOf(objectProperty({ key: labelKey, value: labelValue, effect }, ["key", "effect"])),
    price: described("Price per node, in any unit. The pool with the lowest price per pod is scaled up.", {
      ...countProperty,
      type: "number",
      default: 1,
    }),
    startTimeoutSeconds: described("A machine is replaced if its node is not ready for this long.", {
      ...countProperty,
      minimum: 10,
      default: 600,
    }),
    scaleDown: { ...scaleDown, default: {} },
    provider: described("The provider that creates and deletes machines. Set exactly one.", {
      ...provider,
      minProperties: 1,
      maxProperties: 1,
    }),
  },
  ["maxNodes", "capacity", "provider"],
);

const machine = objectProperty(
  {
    name: stringProperty,
    state: { ...stringProperty, enum: [...machineStates] },
    lastTransitionTime: stringProperty,
    host,
  },
  ["name", "state", "lastTransitionTime"],
);

export const { reference: nodePools, definition: nodePoolDefinition } = defineBundledKind<NodePool>({
  kind: "NodePool",
  plural: "nodepools",
  namespaced: false,
  description: "Machines that the cluster creates when pods do not fit, and deletes when they are idle.",
  columns: [
    { name: "Nodes", type: "integer", jsonPath: ".status.nodes" },
    { name: "Min", type: "integer", jsonPath: ".spec.minNodes" },
    { name: "Max", type: "integer", jsonPath: ".spec.maxNodes" },
    readyColumn,
  ],
  spec: {
    ...spec,
    "x-kubernetes-validations": [
      { rule: "self.minNodes <= self.maxNodes", message: "minNodes must not exceed maxNodes" },
    ],
  },
  status: objectProperty({
    observedGeneration: countProperty,
    nodes: countProperty,
    machines: listOf(machine),
    allocatable: mapOf(stringProperty),
    failures: countProperty,
    retryTime: stringProperty,
    lastScaleUpTime: stringProperty,
    conditions: conditionsProperty,
  }),
});
