/** A valid object of every kind, with many fields for mutations. */
// Mutated objects have any type.
// oxlint-disable-next-line typescript/no-explicit-any
export type UntypedJson = any;

export interface FuzzSample {
  readonly path: string;
  readonly type: string;
  readonly namespaced: boolean;
  readonly subresources: readonly string[];
  readonly make: (name: string) => UntypedJson;
}

const labels = { app: "web", tier: "front" };

const container = {
  name: "main",
  image: "example/app:1",
  command: ["/bin/app"],
  args: ["--flag", "$(MODE)"],
  env: [
    { name: "MODE", value: "x" },
    { name: "NAME", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } },
    { name: "KEY", valueFrom: { configMapKeyRef: { name: "c", key: "k", optional: true } } },
  ],
  envFrom: [{ prefix: "P_", configMapRef: { name: "c" } }],
  ports: [{ name: "http", containerPort: 8080, protocol: "TCP" }],
  resources: { requests: { cpu: "100m", memory: "64Mi" }, limits: { cpu: 1, memory: "128Mi" } },
  volumeMounts: [{ name: "data", mountPath: "/data", subPath: "a/b" }],
  livenessProbe: { httpGet: { path: "/healthz", port: "http" }, periodSeconds: 5 },
  readinessProbe: { exec: { command: ["true"] }, failureThreshold: 2 },
  lifecycle: { preStop: { sleep: { seconds: 1 } } },
  securityContext: { runAsUser: 1000, capabilities: { drop: ["ALL"] } },
};

const podSpec = {
  initContainers: [{ name: "init", image: "example/init:1", restartPolicy: "Always" }],
  containers: [container],
  volumes: [
    { name: "data", emptyDir: { sizeLimit: "1Gi" } },
    { name: "config", configMap: { name: "c", items: [{ key: "k", path: "k.txt", mode: 256 }] } },
    {
      name: "all",
      projected: {
        sources: [
          { secret: { name: "s" } },
          { downwardAPI: { items: [{ path: "labels", fieldRef: { fieldPath: "metadata.labels" } }] } },
          { serviceAccountToken: { path: "token", expirationSeconds: 3600 } },
        ],
      },
    },
    { name: "host", hostPath: { path: "/tmp", type: "Directory" } },
  ],
  nodeSelector: { disk: "ssd" },
  tolerations: [{ key: "a", operator: "Exists", effect: "NoExecute", tolerationSeconds: 10 }],
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: "zone", operator: "In", values: ["a"] }] }],
      },
    },
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [
        {
          weight: 5,
          podAffinityTerm: { topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: labels } },
        },
      ],
    },
  },
  topologySpreadConstraints: [
    { maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "DoNotSchedule", labelSelector: { matchLabels: labels } },
  ],
  securityContext: { fsGroup: 2000, sysctls: [{ name: "net.ipv4.ip_unprivileged_port_start", value: "0" }] },
  hostAliases: [{ ip: "192.0.2.1", hostnames: ["a.example"] }],
  dnsConfig: { nameservers: ["192.0.2.53"], options: [{ name: "ndots", value: "2" }] },
  terminationGracePeriodSeconds: 5,
  priorityClassName: "system-node-critical",
};

const template = { metadata: { labels, annotations: { note: "x" } }, spec: podSpec };
const object = (apiVersion: string, kind: string, rest: object) => (name: string) =>
  structuredClone({
    apiVersion,
    kind,
    metadata: { name, labels, annotations: { "example.org/a": "b" }, finalizers: [] },
    ...rest,
  });
const condition = {
  type: "Available",
  status: "True",
  reason: "R",
  message: "m",
  lastTransitionTime: "2026-01-01T00:00:00Z",
};

const core = (plural: string, kind: string, rest: object, subresources: readonly string[] = []): FuzzSample => ({
  path: `/api/v1/namespaces/default/${plural}`,
  type: `core/v1.${kind}`,
  namespaced: true,
  subresources,
  make: object("v1", kind, rest),
});

export const fuzzSamples: readonly FuzzSample[] = [
  core("configmaps", "ConfigMap", {
    data: { k: "v", "b.txt": "line\n" },
    binaryData: { bin: "AAECAw==" },
    immutable: false,
  }),
  core("secrets", "Secret", { type: "Opaque", data: { k: "dg==" }, stringData: { plain: "text" } }),
  core("serviceaccounts", "ServiceAccount", { secrets: [{ name: "s" }], imagePullSecrets: [{ name: "r" }] }, ["token"]),
  core("pods", "Pod", { spec: podSpec, status: { phase: "Running", conditions: [condition], podIP: "192.0.2.2" } }, [
    "status",
    "binding",
    "eviction",
    "log",
    "exec",
    "portforward",
    "resize",
    "ephemeralcontainers",
  ]),
  core(
    "services",
    "Service",
    {
      spec: {
        selector: labels,
        type: "NodePort",
        ports: [{ name: "http", port: 80, targetPort: "http", protocol: "TCP", nodePort: 0 }],
        sessionAffinity: "ClientIP",
        externalIPs: ["192.0.2.9"],
        ipFamilyPolicy: "SingleStack",
      },
    },
    ["status"],
  ),
  core("endpoints", "Endpoints", {
    subsets: [
      {
        addresses: [{ ip: "192.0.2.3", targetRef: { kind: "Pod", name: "p" } }],
        ports: [{ name: "http", port: 8080 }],
      },
    ],
  }),
  core("events", "Event", {
    involvedObject: { kind: "Pod", namespace: "default", name: "p", fieldPath: "spec" },
    reason: "Started",
    message: "it did",
    type: "Normal",
    firstTimestamp: "2026-01-01T00:00:00Z",
    eventTime: "2026-01-01T00:00:00.123456Z",
    reportingComponent: "example.org/x",
    reportingInstance: "x-1",
    action: "Start",
    series: { count: 2, lastObservedTime: "2026-01-01T00:00:00.123456Z" },
  }),
  {
    path: "/apis/events.k8s.io/v1/namespaces/default/events",
    type: "events/v1.Event",
    namespaced: true,
    subresources: [],
    make: object("events.k8s.io/v1", "Event", {
      regarding: { kind: "Pod", namespace: "default", name: "p" },
      reason: "Started",
      note: "it did",
      type: "Normal",
      action: "Start",
      eventTime: "2026-01-01T00:00:00.123456Z",
      reportingController: "example.org/x",
      reportingInstance: "x-1",
    }),
  },
  {
    path: "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
    type: "discovery/v1.EndpointSlice",
    namespaced: true,
    subresources: [],
    make: object("discovery.k8s.io/v1", "EndpointSlice", {
      addressType: "IPv4",
      endpoints: [{ addresses: ["192.0.2.4"], conditions: { ready: true }, nodeName: "n1", zone: "a" }],
      ports: [{ name: "http", port: 8080, protocol: "TCP" }],
    }),
  },
  {
    path: "/apis/coordination.k8s.io/v1/namespaces/default/leases",
    type: "coordination/v1.Lease",
    namespaced: true,
    subresources: [],
    make: object("coordination.k8s.io/v1", "Lease", {
      spec: {
        holderIdentity: "a",
        leaseDurationSeconds: 40,
        renewTime: "2026-01-01T00:00:00.000000Z",
        leaseTransitions: 1,
      },
    }),
  },
  {
    path: "/apis/apps/v1/namespaces/default/deployments",
    type: "apps/v1.Deployment",
    namespaced: true,
    subresources: ["status", "scale"],
    make: object("apps/v1", "Deployment", {
      spec: {
        replicas: 2,
        selector: { matchLabels: labels, matchExpressions: [{ key: "tier", operator: "Exists" }] },
        strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: "25%", maxUnavailable: 1 } },
        template,
      },
      status: { replicas: 1, conditions: [condition] },
    }),
  },
  {
    path: "/apis/apps/v1/namespaces/default/replicasets",
    type: "apps/v1.ReplicaSet",
    namespaced: true,
    subresources: ["status", "scale"],
    make: object("apps/v1", "ReplicaSet", { spec: { replicas: 1, selector: { matchLabels: labels }, template } }),
  },
  {
    path: "/api/v1/nodes",
    type: "core/v1.Node",
    namespaced: false,
    subresources: ["status"],
    make: object("v1", "Node", {
      spec: {
        podCIDR: "10.42.0.0/24",
        podCIDRs: ["10.42.0.0/24"],
        taints: [{ key: "a", value: "b", effect: "NoSchedule" }],
      },
      status: {
        capacity: { cpu: "4", memory: "8Gi", pods: "110" },
        addresses: [{ type: "InternalIP", address: "192.0.2.7" }],
        conditions: [condition],
        daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      },
    }),
  },
  {
    path: "/api/v1/namespaces",
    type: "core/v1.Namespace",
    namespaced: false,
    subresources: ["status", "finalize"],
    make: object("v1", "Namespace", { spec: { finalizers: ["kubernetes"] } }),
  },
];

/** Kinds that are never stored. */
export const reviewSamples: readonly Pick<FuzzSample, "path" | "type" | "make">[] = [
  {
    path: "/apis/authentication.k8s.io/v1/tokenreviews",
    type: "authentication/v1.TokenReview",
    make: object("authentication.k8s.io/v1", "TokenReview", { spec: { token: "a.b.c", audiences: ["x"] } }),
  },
  {
    path: "/apis/authentication.k8s.io/v1/selfsubjectreviews",
    type: "authentication/v1.SelfSubjectReview",
    make: object("authentication.k8s.io/v1", "SelfSubjectReview", {}),
  },
  {
    path: "/apis/authorization.k8s.io/v1/subjectaccessreviews",
    type: "authorization/v1.SubjectAccessReview",
    make: object("authorization.k8s.io/v1", "SubjectAccessReview", {
      spec: {
        user: "jane",
        groups: ["g"],
        resourceAttributes: { verb: "get", resource: "pods", namespace: "default" },
      },
    }),
  },
  {
    path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
    type: "authorization/v1.SelfSubjectAccessReview",
    make: object("authorization.k8s.io/v1", "SelfSubjectAccessReview", {
      spec: { nonResourceAttributes: { verb: "get", path: "/metrics" } },
    }),
  },
  {
    path: "/apis/authorization.k8s.io/v1/namespaces/default/localsubjectaccessreviews",
    type: "authorization/v1.LocalSubjectAccessReview",
    make: object("authorization.k8s.io/v1", "LocalSubjectAccessReview", {
      spec: { user: "jane", resourceAttributes: { verb: "get", resource: "pods", namespace: "default" } },
    }),
  },
  {
    path: "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
    type: "authorization/v1.SelfSubjectRulesReview",
    make: object("authorization.k8s.io/v1", "SelfSubjectRulesReview", { spec: { namespace: "default" } }),
  },
  {
    path: "/api/v1/namespaces/default/bindings",
    type: "core/v1.Binding",
    make: object("v1", "Binding", { target: { kind: "Node", name: "n1" } }),
  },
  {
    path: "/api/v1/namespaces/default/serviceaccounts/default/token",
    type: "authentication/v1.TokenRequest",
    make: object("authentication.k8s.io/v1", "TokenRequest", {
      spec: {
        audiences: ["x"],
        expirationSeconds: 3600,
        boundObjectRef: { kind: "Pod", apiVersion: "v1", name: "a", uid: "u" },
      },
    }),
  },
];
