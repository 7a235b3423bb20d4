/** The default FlowSchemas and priority levels, as upstream. */
import type { Manifest } from "#api/index.ts";
import type {
  FlowSchema,
  NonResourcePolicyRule,
  PolicyRulesWithSubjects,
  PriorityLevelConfiguration,
  ResourcePolicyRule,
  Subject,
} from "#api/types/flowcontrol.v1.ts";

export const autoUpdateAnnotation = "apf.kubernetes.io/autoupdate-spec";
const annotations = { [autoUpdateAnnotation]: "true" };

interface Queuing {
  readonly queues: number;
  readonly handSize: number;
  readonly queueLengthLimit: number;
}

const everyday: Queuing = { queues: 64, handSize: 6, queueLengthLimit: 50 };
const wide: Queuing = { queues: 128, handSize: 6, queueLengthLimit: 50 };

/** Rows of name, shares, lendable percentage and queuing. Without queuing, a request that finds no seat is rejected. */
const levels: readonly (readonly [string, number, number, Queuing?])[] = [
  ["catch-all", 5, 0],
  ["system", 30, 33, everyday],
  ["node-high", 40, 25, everyday],
  ["leader-election", 10, 0, { queues: 16, handSize: 4, queueLengthLimit: 50 }],
  ["workload-high", 40, 50, wide],
  ["workload-low", 100, 90, wide],
  ["global-default", 20, 50, wide],
];

export const priorityLevels: readonly Manifest<PriorityLevelConfiguration>[] = [
  {
    metadata: { name: "exempt", annotations },
    spec: { type: "Exempt", exempt: { nominalConcurrencyShares: 0, lendablePercent: 0 } },
  },
  ...levels.map(([name, nominalConcurrencyShares, lendablePercent, queuing]) => ({
    metadata: { name, annotations },
    spec: {
      type: "Limited",
      limited: {
        nominalConcurrencyShares,
        lendablePercent,
        limitResponse: queuing ? { type: "Queue", queuing } : { type: "Reject" },
      },
    },
  })),
];

const user = (name: string): Subject => ({ kind: "User", user: { name } });
const group = (name: string): Subject => ({ kind: "Group", group: { name } });
const account = (namespace: string, name: string): Subject => {
  return { kind: "ServiceAccount", serviceAccount: { namespace, name } };
};

const anyResource: ResourcePolicyRule = {
  verbs: ["*"],
  apiGroups: ["*"],
  resources: ["*"],
  clusterScope: true,
  namespaces: ["*"],
};
const anyPath: NonResourcePolicyRule = { verbs: ["*"], nonResourceURLs: ["*"] };
const everything = { resourceRules: [anyResource], nonResourceRules: [anyPath] };
const inNamespaces = (namespaces: string[], apiGroups: string[], resources: string[]): ResourcePolicyRule => {
  return { verbs: ["get", "create", "update"], apiGroups, resources, namespaces };
};
const leases = (namespaces: string[]) => inNamespaces(namespaces, ["coordination.k8s.io"], ["leases"]);

const authenticated = group("system:authenticated");
const unauthenticated = group("system:unauthenticated");

/** Rows of name, priority level, precedence, distinguisher and rules. */
const schemas: readonly (readonly [string, string, number, string | undefined, readonly PolicyRulesWithSubjects[]])[] =
  [
    ["exempt", "exempt", 1, undefined, [{ subjects: [group("system:masters")], ...everything }]],
    [
      "probes",
      "exempt",
      2,
      undefined,
      [
        {
          subjects: [unauthenticated, authenticated],
          nonResourceRules: [{ verbs: ["get"], nonResourceURLs: ["/healthz", "/readyz", "/livez"] }],
        },
      ],
    ],
    [
      "system-leader-election",
      "leader-election",
      100,
      "ByUser",
      [
        {
          subjects: [user("system:kube-controller-manager"), user("system:kube-scheduler")],
          resourceRules: [leases(["kube-system"])],
        },
      ],
    ],
    [
      "endpoint-controller",
      "workload-high",
      150,
      "ByUser",
      [
        {
          subjects: [
            user("system:kube-controller-manager"),
            account("kube-system", "endpoint-controller"),
            account("kube-system", "endpointslicemirroring-controller"),
          ],
          resourceRules: [inNamespaces(["*"], [""], ["endpoints"])],
        },
      ],
    ],
    [
      "workload-leader-election",
      "leader-election",
      200,
      "ByUser",
      [
        {
          subjects: [account("kube-system", "*")],
          resourceRules: [inNamespaces(["*"], [""], ["endpoints", "configmaps"]), leases(["*"])],
        },
      ],
    ],
    [
      "system-node-high",
      "node-high",
      400,
      "ByUser",
      [
        {
          subjects: [group("system:nodes")],
          resourceRules: [
            {
              verbs: ["*"],
              apiGroups: [""],
              resources: ["nodes", "nodes/status"],
              clusterScope: true,
              namespaces: ["*"],
            },
            { verbs: ["*"], apiGroups: ["coordination.k8s.io"], resources: ["leases"], namespaces: ["*"] },
          ],
          nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["/kubun/v1/heartbeat"] }],
        },
      ],
    ],
    ["system-nodes", "system", 500, "ByUser", [{ subjects: [group("system:nodes")], ...everything }]],
    [
      "kube-controller-manager",
      "workload-high",
      800,
      "ByNamespace",
      [{ subjects: [user("system:kube-controller-manager")], ...everything }],
    ],
    [
      "kube-scheduler",
      "workload-high",
      800,
      "ByNamespace",
      [{ subjects: [user("system:kube-scheduler")], ...everything }],
    ],
    [
      "kube-system-service-accounts",
      "workload-high",
      900,
      "ByNamespace",
      [{ subjects: [account("kube-system", "*")], ...everything }],
    ],
    [
      "service-accounts",
      "workload-low",
      9_000,
      "ByUser",
      [{ subjects: [group("system:serviceaccounts")], ...everything }],
    ],
    [
      "global-default",
      "global-default",
      9_900,
      "ByUser",
      [{ subjects: [unauthenticated, authenticated], ...everything }],
    ],
    ["catch-all", "catch-all", 10_000, "ByUser", [{ subjects: [unauthenticated, authenticated], ...everything }]],
  ];

export const flowSchemas: readonly Manifest<FlowSchema>[] = schemas.map(
  ([name, level, matchingPrecedence, distinguisher, rules]) => ({
    metadata: { name, annotations },
    spec: {
      matchingPrecedence,
      priorityLevelConfiguration: { name: level },
      ...(distinguisher ? { distinguisherMethod: { type: distinguisher } } : {}),
      rules: [...rules],
    },
  }),
);
