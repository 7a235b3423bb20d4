/** Pods that use nearly all fields must be valid. */
import { expect, test } from "bun:test";
import { KindTester } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { deployments } from "#api/kinds/apps/v1/deployment.ts";
import { pods } from "../pod.ts";

const handlers = [
  { exec: { command: ["true"] } },
  { httpGet: { port: "http", path: "/healthz", scheme: "HTTPS", httpHeaders: [{ name: "X-Probe", value: "1" }] } },
  { tcpSocket: { port: 8080, host: "10.0.0.1" } },
  { grpc: { port: 9090, service: "live" } },
];

const spec = (): UntypedJson => ({
  activeDeadlineSeconds: 3600,
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: {
        nodeSelectorTerms: [
          {
            matchExpressions: [
              { key: "topology.kubernetes.io/zone", operator: "In", values: ["a", "b"] },
              { key: "cores", operator: "Gt", values: ["4"] },
              { key: "gpu", operator: "DoesNotExist" },
            ],
            matchFields: [{ key: "metadata.name", operator: "NotIn", values: ["n9"] }],
          },
        ],
      },
      preferredDuringSchedulingIgnoredDuringExecution: [
        { weight: 100, preference: { matchExpressions: [{ key: "disk", operator: "Exists" }] } },
      ],
    },
    podAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: { app: "db" } }, namespaces: ["prod"] },
      ],
    },
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [
        {
          weight: 1,
          podAffinityTerm: {
            topologyKey: "zone",
            namespaceSelector: {},
            labelSelector: { matchExpressions: [{ key: "app", operator: "In", values: ["web"] }] },
            matchLabelKeys: ["pod-template-hash"],
            mismatchLabelKeys: ["tenant"],
          },
        },
      ],
    },
  },
  automountServiceAccountToken: false,
  containers: [
    {
      name: "main",
      image:
        "registry.example.com:5000/team/app:v1.2@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
      command: ["/app"],
      args: ["--port", "$(PORT)"],
      workingDir: "/srv",
      ports: [
        { name: "http", containerPort: 8080, hostPort: 80, hostIP: "10.0.0.1" },
        { name: "dns", containerPort: 53, protocol: "UDP" },
        { name: "sctp", containerPort: 38412, protocol: "SCTP" },
      ],
      env: [
        { name: "PORT", value: "8080" },
        { name: "EMPTY" },
        { name: "my.dotted-name", value: "x" },
        { name: "1st", value: "starts with a digit" },
        { name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } },
        { name: "IPS", valueFrom: { fieldRef: { fieldPath: "status.podIPs" } } },
        { name: "TIER", valueFrom: { fieldRef: { fieldPath: "metadata.annotations['example.com/Tier']" } } },
        { name: "CPU", valueFrom: { resourceFieldRef: { resource: "limits.cpu", divisor: "1m" } } },
        {
          name: "MEMORY",
          valueFrom: { resourceFieldRef: { containerName: "main", resource: "requests.memory", divisor: "1Mi" } },
        },
        { name: "PASSWORD", valueFrom: { secretKeyRef: { name: "db", key: "password", optional: true } } },
        { name: "MODE", valueFrom: { configMapKeyRef: { name: "config", key: "mode.txt" } } },
      ],
      envFrom: [{ configMapRef: { name: "config" }, prefix: "CFG_" }, { secretRef: { name: "db", optional: true } }],
      livenessProbe: { ...handlers[0], terminationGracePeriodSeconds: 5 },
      readinessProbe: { ...handlers[1], successThreshold: 2 },
      startupProbe: { ...handlers[3], failureThreshold: 30 },
      lifecycle: { postStart: handlers[2], preStop: { sleep: { seconds: 0 } } },
      resources: {
        requests: { cpu: "250m", memory: "64Mi", "ephemeral-storage": "1Gi" },
        limits: {
          cpu: "1",
          memory: "128Mi",
          "ephemeral-storage": "2Gi",
          "nvidia.com/gpu": "2",
          "hugepages-2Mi": "4Mi",
        },
        claims: [{ name: "device", request: "small" }],
      },
      resizePolicy: [{ resourceName: "cpu", restartPolicy: "NotRequired" }],
      securityContext: {
        allowPrivilegeEscalation: false,
        appArmorProfile: { type: "RuntimeDefault" },
        capabilities: { add: ["NET_BIND_SERVICE"], drop: ["ALL"] },
        procMount: "Default",
        readOnlyRootFilesystem: true,
        runAsGroup: 0,
        runAsNonRoot: true,
        runAsUser: 65534,
        seccompProfile: { type: "Localhost", localhostProfile: "profiles/app.json" },
      },
      stdin: true,
      stdinOnce: true,
      tty: true,
      terminationMessagePath: "/tmp/message",
      terminationMessagePolicy: "FallbackToLogsOnError",
      volumeDevices: [{ name: "block", devicePath: "/dev/xvda" }],
      volumeMounts: [
        {
          name: "config",
          mountPath: "/etc/app/app.conf",
          subPath: "app.conf",
          readOnly: true,
          recursiveReadOnly: "IfPossible",
        },
        { name: "data", mountPath: "/data", subPathExpr: "$(NODE)/x", mountPropagation: "HostToContainer" },
        { name: "tools", mountPath: "/tools" },
      ],
    },
    {
      name: "quiet",
      image: "busybox",
      restartPolicy: "OnFailure",
      restartPolicyRules: [{ action: "Restart", exitCodes: { operator: "In", values: [42] } }],
    },
  ],
  initContainers: [
    { name: "setup", image: "busybox:1", ports: [{ containerPort: 8080, hostPort: 80, hostIP: "10.0.0.1" }] },
    {
      name: "proxy",
      image: "proxy:1",
      restartPolicy: "Always",
      livenessProbe: handlers[2],
      lifecycle: { preStop: handlers[0] },
    },
  ],
  dnsConfig: {
    nameservers: ["10.43.0.10", "fd00::10"],
    searches: ["_tcp.example.com.", "example.com"],
    options: [{ name: "ndots", value: "2" }],
  },
  dnsPolicy: "None",
  enableServiceLinks: false,
  hostAliases: [{ ip: "127.0.0.1", hostnames: ["foo.local", "bar"] }],
  hostname: "web-0",
  subdomain: "web",
  imagePullSecrets: [{ name: "registry" }],
  nodeSelector: { "kubernetes.io/os": "linux" },
  os: { name: "linux" },
  overhead: { cpu: "10m" },
  preemptionPolicy: "Never",
  priority: 1000,
  priorityClassName: "high",
  readinessGates: [{ conditionType: "example.com/ready" }],
  resourceClaims: [{ name: "device", resourceClaimTemplateName: "template" }],
  restartPolicy: "Always",
  runtimeClassName: "sandboxed",
  schedulerName: "mine",
  securityContext: {
    fsGroup: 2000,
    fsGroupChangePolicy: "OnRootMismatch",
    supplementalGroups: [0, 2147483647],
    supplementalGroupsPolicy: "Merge",
    seLinuxOptions: { level: "s0:c1,c2" },
    seLinuxChangePolicy: "Recursive",
    sysctls: [
      { name: "net.ipv4.ip_local_port_range", value: "1 2" },
      { name: "kernel/shm_rmid_forced", value: "1" },
    ],
  },
  serviceAccountName: "robot",
  setHostnameAsFQDN: true,
  shareProcessNamespace: true,
  terminationGracePeriodSeconds: 0,
  tolerations: [
    { operator: "Exists" },
    { key: "dedicated", value: "web", effect: "NoSchedule" },
    { key: "node.kubernetes.io/unreachable", operator: "Exists", effect: "NoExecute", tolerationSeconds: 0 },
  ],
  topologySpreadConstraints: [
    {
      maxSkew: 1,
      topologyKey: "zone",
      whenUnsatisfiable: "DoNotSchedule",
      labelSelector: { matchLabels: { app: "web" } },
      minDomains: 2,
      nodeAffinityPolicy: "Honor",
      nodeTaintsPolicy: "Ignore",
      matchLabelKeys: ["pod-template-hash"],
    },
    { maxSkew: 5, topologyKey: "zone", whenUnsatisfiable: "ScheduleAnyway" },
  ],
  volumes: [
    {
      name: "config",
      configMap: { name: "config", items: [{ key: "a", path: "sub/app.conf", mode: 0o400 }], optional: true },
    },
    { name: "secret", secret: { secretName: "db", defaultMode: 0 } },
    { name: "data", hostPath: { path: "/var/data", type: "DirectoryOrCreate" } },
    { name: "memory", emptyDir: { medium: "Memory", sizeLimit: "64Mi" } },
    { name: "block", persistentVolumeClaim: { claimName: "disk", readOnly: true } },
    { name: "tools", image: { reference: "tools:1" } },
    { name: "nfs", nfs: { server: "nfs.example.com", path: "/export" } },
    { name: "csi", csi: { driver: "secrets.csi.example.com", readOnly: true, volumeAttributes: { a: "b" } } },
    {
      name: "scratch",
      ephemeral: {
        volumeClaimTemplate: {
          spec: {
            accessModes: ["ReadWriteOnce"],
            resources: { requests: { storage: "1Gi" } },
            storageClassName: "fast",
          },
        },
      },
    },
    {
      name: "all",
      projected: {
        sources: [
          { serviceAccountToken: { path: "token", audience: "vault", expirationSeconds: 600 } },
          { configMap: { name: "kube-root-ca.crt", items: [{ key: "ca.crt", path: "ca.crt" }] } },
          {
            downwardAPI: {
              items: [
                { path: "namespace", fieldRef: { fieldPath: "metadata.namespace" } },
                { path: "cpu", resourceFieldRef: { containerName: "main", resource: "limits.cpu" } },
              ],
            },
          },
          { clusterTrustBundle: { name: "example.com:signer:bundle", path: "trust.pem" } },
          {
            podCertificate: { signerName: "example.com/signer", keyType: "ED25519", credentialBundlePath: "creds.pem" },
          },
        ],
      },
    },
  ],
});

test("accepts a pod with all fields", () => {
  const check = new KindTester(pods, { metadata: { name: "web", namespace: "default" }, spec: spec() });
  expect(check.create()).toEqual([]);
  expect(check.update(() => {})).toEqual([]);
});

test("accepts a pod with access to the host, such as a network agent", () => {
  const check = new KindTester(pods, {
    metadata: { name: "agent", namespace: "kube-system" },
    spec: {
      hostNetwork: true,
      hostPID: true,
      hostIPC: true,
      dnsPolicy: "ClusterFirstWithHostNet",
      containers: [
        {
          name: "agent",
          image: "agent:1",
          ports: [{ containerPort: 9100 }],
          securityContext: { privileged: true },
          volumeMounts: [{ name: "root", mountPath: "/host", mountPropagation: "Bidirectional" }],
        },
      ],
      volumes: [{ name: "root", hostPath: { path: "/" } }],
      tolerations: [{ operator: "Exists", effect: "NoSchedule" }],
    },
  });
  expect(check.create()).toEqual([]);
});

test("accepts a template with all fields", () => {
  const template = { metadata: { labels: { app: "web" } }, spec: { ...spec(), activeDeadlineSeconds: undefined } };
  const check = new KindTester(deployments, {
    metadata: { name: "web", namespace: "default" },
    spec: { selector: { matchLabels: { app: "web" } }, template },
  });
  expect(check.create()).toEqual([]);
});

test("accepts a Windows pod", () => {
  const check = new KindTester(pods, {
    metadata: { name: "win", namespace: "default" },
    spec: {
      os: { name: "windows" },
      containers: [
        { name: "a", image: "x:1", securityContext: { windowsOptions: { runAsUserName: "NT AUTHORITY\\SYSTEM" } } },
      ],
    },
  });
  expect(check.create()).toEqual([]);
});
