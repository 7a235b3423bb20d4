import { describe, expect, test } from "bun:test";
import type { Container, Pod, PodSecurityContext, PodSpec, SecurityContext } from "#api/types/core.v1.ts";
import type { ContainerSecurity, SandboxConfig } from "#node/runtime/index.ts";
import { appArmorProfileOf } from "../pod/apparmor.ts";
import { containerHashAnnotation } from "../pod/plan.ts";
import { containerHash } from "../pod/pod-spec.ts";
import { noAppArmorMessage } from "../pod/supported-fields.ts";
import { type ContainerConfigInput, containerConfigOf, sandboxConfigOf } from "./container-config.ts";

const app = { name: "app", image: "app:1" };
const image = { id: "1", repoTags: [], repoDigests: [], sizeBytes: 1, pinned: false, user: "" };
const injection = { env: [], devices: [], groups: [], hooks: [] };
const labels = { "io.kubernetes.pod.name": "p", "io.kubernetes.pod.namespace": "shop", "io.kubernetes.pod.uid": "1" };
const unlimited = { cpuShares: 2, cpuQuotaUs: 0, cpuPeriodUs: 100_000, memoryLimitBytes: 0 };
const guaranteed = { resources: { requests: { cpu: "1", memory: "100" }, limits: { cpu: "1", memory: "100" } } };
const requesting = (memory: number) => ({ resources: { requests: { memory: String(memory) } } });

const podOf = (
  container: Partial<Container> = {},
  spec: Partial<PodSpec> = {},
  annotations?: Record<string, string>,
): Pod => ({
  metadata: { name: "p", namespace: "shop", uid: "1", annotations },
  spec: { containers: [{ ...app, ...container }], ...spec },
});

const configOf = (pod: Pod, input: Partial<ContainerConfigInput> = {}) =>
  containerConfigOf({
    pod,
    container: pod.spec.containers[0]!,
    attempt: 2,
    round: 0,
    image,
    env: [],
    mounts: [],
    imageMounts: [],
    targetContainerId: undefined,
    injection,
    machine: { memoryBytes: 1000, hugePages: [] },
    seccomp: { isDefault: false, directory: "/profiles" },
    ...input,
  });

const securityOf = (own: SecurityContext, ofPod: PodSecurityContext, input: Partial<ContainerConfigInput> = {}) =>
  configOf(podOf({ securityContext: own }, { securityContext: ofPod }), input).security;

const maskedInProc = "asound acpi interrupts kcore keys latency_stats timer_list timer_stats sched_debug scsi";
const defaultSecurity: ContainerSecurity = {
  privileged: false,
  allowPrivilegeEscalation: true,
  readOnlyRootFilesystem: false,
  supplementalGroups: [],
  addCapabilities: [],
  dropCapabilities: [],
  seccomp: "unconfined",
  maskedPaths: [
    ...maskedInProc.split(" ").map((name) => `/proc/${name}`),
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
  ],
  readonlyPaths: ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"],
};

describe("runAsNonRoot", () => {
  const nonRoot = { runAsNonRoot: true };
  const where = '(pod: "p_shop(1)", container: app)';
  const runsAsRoot = `container has runAsNonRoot and image will run as root ${where}`;
  const withUser = (user: string) => () => securityOf(nonRoot, {}, { image: { ...image, user } });

  test.each([
    [nonRoot, {}],
    [{}, nonRoot],
    [nonRoot, nonRoot],
    [nonRoot, { runAsNonRoot: false }],
  ])("is enforced with %j on the container and %j on the pod", (own, ofPod) => {
    expect(() => securityOf(own, ofPod)).toThrow(runsAsRoot);
    const breaksPolicy = `container's runAsUser breaks non-root policy ${where}`;
    expect(() => securityOf({ ...own, runAsUser: 0 }, { ...ofPod, runAsUser: 7 })).toThrow(breaksPolicy);
    expect(() => securityOf(own, { ...ofPod, runAsUser: 0 })).toThrow(breaksPolicy);
    expect(securityOf(own, { ...ofPod, runAsUser: 7 }).runAsUser).toBe(7);
  });

  test.each(["", "0", "00", "0:7", ":7", "root"])("rejects the image user %j as root", (user) => {
    expect(withUser(user)).toThrow(runsAsRoot);
  });

  test.each(["app", "+0", "0x0", "rootless", "2147483648", "4294967296"])("cannot verify the image user %j", (user) => {
    expect(withUser(user)).toThrow(`image has non-numeric user (${user}), cannot verify user is non-root ${where}`);
  });

  test.each(["1000:0", "01", "2147483647"])("accepts the image user %j", (user) => {
    expect(withUser(user)).not.toThrow();
  });

  test("also applies to a user set by the container annotation", () => {
    const pod = podOf({ securityContext: nonRoot }, {}, { "container.kubun.dev/app": '{"user":"root"}' });
    expect(() => configOf(pod, { image: { ...image, user: "1000" } })).toThrow(runsAsRoot);
  });
});

describe("securityContext settings", () => {
  const runtimeDefault = { seccompProfile: { type: "RuntimeDefault" } } as const;
  const unconfined = { type: "Unconfined" } as const;
  const localhost = { type: "Localhost", localhostProfile: "strict" } as const;
  const unmasked = { maskedPaths: [], readonlyPaths: [] };
  const hardened = { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true };

  test.each<[SecurityContext, PodSecurityContext, Partial<ContainerSecurity>]>([
    [{ runAsNonRoot: false }, { runAsNonRoot: true }, {}],
    [hardened, {}, hardened],
    [{ privileged: true }, runtimeDefault, { privileged: true, ...unmasked }],
    [{ procMount: "Unmasked" }, {}, unmasked],
    [{ procMount: "Default" }, { supplementalGroupsPolicy: "Merge" }, {}],
    [{}, { runAsUser: 1, runAsGroup: 2 }, { runAsUser: 1, runAsGroup: 2 }],
    [
      { runAsUser: 0, runAsGroup: 0 },
      { runAsUser: 1, runAsGroup: 2 },
      { runAsUser: 0, runAsGroup: 0 },
    ],
    [{}, { supplementalGroups: [5, 5], fsGroup: 0 }, { supplementalGroups: [5, 0] }],
    [{}, { supplementalGroupsPolicy: "Strict" }, { hasStrictGroups: true }],
    [
      { capabilities: { add: ["cap_kill", "SYS_CAP_ADMIN"], drop: ["all"] } },
      {},
      { addCapabilities: ["KILL", "SYS_CAP_ADMIN"], dropCapabilities: ["ALL"] },
    ],
    [{}, runtimeDefault, { seccomp: "runtimeDefault" }],
    [{ seccompProfile: unconfined }, runtimeDefault, {}],
    [{ seccompProfile: localhost }, runtimeDefault, { seccomp: { path: "/profiles/strict" } }],
    [{}, { appArmorProfile: localhost }, { appArmor: { profile: "strict" } }],
    [{ appArmorProfile: unconfined }, { appArmorProfile: localhost }, { appArmor: "unconfined" }],
    [{ appArmorProfile: { type: "RuntimeDefault" } }, { appArmorProfile: unconfined }, {}],
  ])("are merged from %j on the container and %j on the pod", (own, ofPod, expected) => {
    expect(securityOf(own, ofPod, { hasAppArmor: true })).toStrictEqual({ ...defaultSecurity, ...expected });
  });

  test("the node adds its default seccomp profile, device groups and masked paths", () => {
    const node = {
      seccomp: { isDefault: true, directory: "" },
      injection: { ...injection, groups: [44] },
      machine: { memoryBytes: 1, hugePages: [], thermalThrottlePaths: ["/sys/throttle"] },
    };
    expect(securityOf({}, {}, node)).toEqual({
      ...defaultSecurity,
      seccomp: "runtimeDefault",
      supplementalGroups: [44],
      maskedPaths: [...defaultSecurity.maskedPaths, "/sys/throttle"],
    });
  });

  test("a node without AppArmor rejects a custom profile", () => {
    expect(() => securityOf({ appArmorProfile: localhost }, {})).toThrow(noAppArmorMessage);
  });

  const ofPod = { type: "Localhost", localhostProfile: "pod" } as const;
  test.each([
    ["unconfined", unconfined],
    ["runtime/default", { type: "RuntimeDefault" }],
    ["localhost/strict", localhost],
    ["unknown", ofPod],
  ] as const)(
    "the AppArmor annotation %s overrides the pod's field but not the container's field",
    (value, expected) => {
      const pod = podOf(
        {},
        { securityContext: { appArmorProfile: ofPod } },
        { "container.apparmor.security.beta.kubernetes.io/app": value },
      );
      const own = { type: "Localhost", localhostProfile: "own" } as const;
      expect(appArmorProfileOf(pod, app)).toEqual(expected);
      expect(appArmorProfileOf(pod, { name: "other" })).toEqual(ofPod);
      expect(appArmorProfileOf(pod, { ...app, securityContext: { appArmorProfile: own } })).toEqual(own);
    },
  );
});

describe("a container", () => {
  test("gets the default runtime configuration", () => {
    expect(configOf(podOf())).toEqual({
      ...app,
      attempt: 2,
      command: [],
      args: [],
      workingDirectory: "",
      env: [],
      mounts: [],
      imageMounts: [],
      devices: [],
      hooks: [],
      labels: { ...labels, "io.kubernetes.container.name": "app" },
      annotations: {
        [containerHashAnnotation]: containerHash(app),
        "io.kubernetes.container.restartCount": "2",
        "kubun.dev/stop-options": '{"graceSeconds":30}',
      },
      resources: { ...unlimited, oomScoreAdj: 1000, pidsLimit: 0, hugePages: [] },
      security: defaultSecurity,
      stdin: false,
      stdinOnce: false,
      tty: false,
      logPath: "app/2.log",
    });
  });

  test("expands only its own environment variables in its command, and passes its process settings to the runtime", () => {
    const terminal = { stdin: true, stdinOnce: true, tty: true };
    const pod = podOf({
      ...terminal,
      ...requesting(1),
      command: ["$(A)"],
      args: ["$(A)$(GPU)"],
      workingDir: "/srv",
      lifecycle: { stopSignal: "SIGINT" },
    });
    const own = { name: "A", value: "a" };
    const injected = { name: "GPU", value: "0" };
    expect(configOf(pod, { round: 1, env: [own], injection: { ...injection, env: [injected] } })).toMatchObject({
      ...terminal,
      command: ["a"],
      args: ["a$(GPU)"],
      env: [own, injected],
      workingDirectory: "/srv",
      stopSignal: "SIGINT",
      annotations: {
        "kubun.dev/restart-round": "1",
        "kubun.dev/initial-resources": '{"own":{"requests":{"memory":"1"}}}',
      },
    });
  });

  const containers = [
    { name: "a", ...requesting(100) },
    { name: "b", ...requesting(200) },
  ];
  test.each<[string, Pod, number[]]>([
    ["node-critical", podOf({}, { priority: 2_000_001_000, priorityClassName: "system-node-critical" }), [-997]],
    ["cluster-critical", podOf({}, { priority: 2_000_000_000, priorityClassName: "system-cluster-critical" }), [1000]],
    ["Guaranteed", podOf(guaranteed), [-997]],
    ["requesting all memory", podOf(requesting(1000)), [3]],
    ["limiting only CPU", podOf({ resources: { limits: { cpu: "1" } } }), [999]],
    [
      "running a sidecar",
      podOf({}, { containers, initContainers: [{ name: "init" }, { name: "sidecar", restartPolicy: "Always" }] }),
      [999, 900, 900, 800],
    ],
    [
      "sharing a pod-level request",
      podOf({}, { containers, initContainers: [{ name: "init" }], ...requesting(600) }),
      [900, 800, 700],
    ],
  ])("gets its OOM score in a pod that is %s", (_title, pod, scores) => {
    const all = [...(pod.spec.initContainers ?? []), ...pod.spec.containers];
    expect(all.map((container) => configOf(pod, { container }).resources.oomScoreAdj)).toEqual(scores);
  });
});

describe("a sandbox", () => {
  const dns = { servers: ["192.0.2.53"], searches: [], options: [] };
  const sandboxOf = (pod: Pod) =>
    sandboxConfigOf({
      pod,
      attempt: 1,
      names: { clusterDns: [], clusterDomain: "local" },
      machineDns: dns,
      logRoot: "/logs",
      pidsLimit: 9,
    });
  const defaults: SandboxConfig = {
    podNamespace: "shop",
    podName: "p",
    podUid: "1",
    attempt: 1,
    hostname: "p",
    dns,
    portMappings: [],
    labels,
    annotations: {},
    hostNetwork: false,
    hostPid: false,
    hostIpc: false,
    hostUsers: true,
    shareProcessNamespace: false,
    hasPrivilegedContainer: false,
    cgroupParent: "kubepods/besteffort/pod1",
    resources: unlimited,
    pidsLimit: 9,
    sysctls: {},
    isFenced: false,
    logDirectory: "/logs/shop_p_1",
  };
  const ports: Container["ports"] = [
    { containerPort: 1 },
    { containerPort: 2, hostPort: 20 },
    { containerPort: 3, hostPort: 30, protocol: "UDP", hostIP: "::1" },
    { containerPort: 4, hostPort: 40, protocol: "SCTP" },
  ];
  const fromFile = { "kubernetes.io/config.source": "file" };

  test.each<[string, Pod, Partial<SandboxConfig>]>([
    ["no privileges", podOf({ securityContext: { privileged: false } }, { subdomain: "web" }), {}],
    [
      "a privileged init container",
      podOf({}, { initContainers: [{ name: "init", securityContext: { privileged: true } }] }),
      { hasPrivilegedContainer: true },
    ],
    ["hostNetwork", podOf({ ports }, { hostNetwork: true }), { hostNetwork: true }],
    ["hostPID", podOf({}, { hostPID: true }), { hostPid: true }],
    ["hostIPC", podOf({}, { hostIPC: true }), { hostIpc: true }],
    ["a user namespace", podOf({}, { hostUsers: false }), { hostUsers: false }],
    ["shared processes", podOf({}, { shareProcessNamespace: true }), { shareProcessNamespace: true }],
    [
      "host ports",
      podOf({ ports }),
      {
        portMappings: [
          { protocol: "TCP", containerPort: 2, hostPort: 20, hostIp: "" },
          { protocol: "UDP", containerPort: 3, hostPort: 30, hostIp: "::1" },
        ],
      },
    ],
    [
      "sysctls",
      podOf(
        {},
        { securityContext: { sysctls: [{ name: "net.core.somaxconn", value: "2" }] } },
        { "container.kubun.dev/app": '{"sysctls":{"net.core.somaxconn":"1","net.ipv4.ip_forward":"1"}}' },
      ),
      { sysctls: { "net.core.somaxconn": "2", "net.ipv4.ip_forward": "1" } },
    ],
    ["an ingress limit", podOf({}, {}, { "kubernetes.io/ingress-bandwidth": "1M" }), { bandwidth: { ingress: 1e6 } }],
    ["an egress limit", podOf({}, {}, { "kubernetes.io/egress-bandwidth": "2M" }), { bandwidth: { egress: 2e6 } }],
    ["a fence", podOf({}, {}, { "kubun.dev/fence-after": "5m" }), { isFenced: true }],
    ["a static manifest", podOf({}, {}, fromFile), { annotations: fromFile }],
  ])("is configured for a pod with %s", (_title, pod, expected) => {
    expect(sandboxOf(pod)).toEqual({ ...defaults, ...expected });
  });

  test("cannot impersonate another pod through labels", () => {
    const { metadata, spec } = podOf();
    const pod = { spec, metadata: { ...metadata, labels: { app: "web", "io.kubernetes.pod.uid": "2" } } };
    expect(sandboxOf(pod).labels).toEqual({ ...labels, app: "web" });
  });

  test("is in the cgroup of its QoS class", () => {
    expect(sandboxOf(podOf(guaranteed)).cgroupParent).toBe("kubepods/pod1");
    expect(sandboxOf(podOf(requesting(1))).cgroupParent).toBe("kubepods/burstable/pod1");
  });

  test("can have an FQDN of up to 64 characters as its hostname", () => {
    const subdomain = "x".repeat(47);
    const named = (hostname: string) => sandboxOf(podOf({}, { hostname, subdomain, setHostnameAsFQDN: true }));
    expect(named("a").hostname).toBe(`a.${subdomain}.shop.svc.local`);
    expect(() => named("ab")).toThrow(
      `FQDN ab.${subdomain}.shop.svc.local is too long (64 characters is the max, 65 characters requested)`,
    );
  });
});
