/** Tests each rule of the standards by changing one field of a pod that satisfies `restricted`. */
import { expect, test } from "bun:test";
import type { PodSecuritySubject } from "./checks.ts";
import { type PodSecurityLevel, podSecurityViolations } from "./policy.ts";

interface Change {
  readonly spec?: object;
  /** The pod's security context. */
  readonly pod?: object;
  /** The security context of container `a`. */
  readonly own?: object;
  readonly container?: object;
  readonly annotations?: Record<string, string>;
}

function violationsOf({ spec, pod, own, container, annotations }: Change, level: PodSecurityLevel, version = "latest") {
  const safe = { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } };
  const complete = {
    securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" }, ...pod },
    initContainers: [{ name: "a", securityContext: { ...safe, ...own }, ...container }],
    containers: [{ name: "harmless", securityContext: safe }, ...(level === "baseline" ? [{ name: "bare" }] : [])],
    ...spec,
  };
  return podSecurityViolations({ metadata: { annotations }, spec: complete } as PodSecuritySubject, { level, version });
}

const appArmor = "container.apparmor.security.beta.kubernetes.io/";
const seccomp = "seccomp.security.alpha.kubernetes.io/";
const unconfined = { type: "Unconfined" };
const two = (first: object, second: object) => ({
  spec: {
    containers: [
      { name: "b", ...first },
      { name: "c", ...second },
    ],
  },
});
const probing = (host: string) => ({ tcpSocket: { host } });
const options = (ulimits: string, sysctl: string) => ({
  annotations: {
    "container.kubun.dev/a": JSON.stringify({
      ulimits: Object.fromEntries(ulimits.split(" ").map((name) => [name, { soft: 1, hard: 1 }])),
      sysctls: { [sysctl]: "1" },
    }),
  },
});

test.each<[PodSecurityLevel, Change]>([
  [
    "baseline",
    {
      own: {
        capabilities: {
          add: "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT".split(
            " ",
          ),
        },
      },
    },
  ],
  ["baseline", { own: { runAsUser: 0, runAsNonRoot: false }, spec: { volumes: [{ name: "v", nfs: {} }] } }],
  [
    "restricted",
    {
      own: {
        capabilities: { add: ["NET_BIND_SERVICE"], drop: ["KILL", "ALL"] },
        privileged: false,
        procMount: "Default",
        runAsUser: 1,
        windowsOptions: { hostProcess: false },
      },
    },
  ],
  [
    "restricted",
    {
      pod: {
        seccompProfile: { type: "Localhost" },
        appArmorProfile: { type: "RuntimeDefault" },
        windowsOptions: { hostProcess: false },
      },
    },
  ],
  [
    "restricted",
    {
      annotations: {
        [`${appArmor}a`]: "",
        [`${appArmor}b`]: "runtime/default",
        [`${appArmor}c`]: "localhost/x",
        other: "unconfined",
      },
    },
  ],
  [
    "restricted",
    { pod: { seLinuxOptions: { type: "container_init_t" } }, own: { seLinuxOptions: { type: "container_kvm_t" } } },
  ],
  ["restricted", { pod: { seLinuxOptions: { level: "s0" } } }],
  ["restricted", { container: { ports: [{ hostPort: 0 }], livenessProbe: probing("") } }],
  [
    "restricted",
    {
      spec: {
        volumes: "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret"
          .split(" ")
          .map((name) => ({ name, [name]: {} })),
      },
    },
  ],
  ["restricted", options("as core cpu data fsize locks nofile nproc rss stack", "kernel.shm_rmid_forced")],
])("%s allows %j", (level, change) => {
  expect(violationsOf(change, level)).toBeUndefined();
});

test.each<[string, Change]>([
  [
    'forbidden AppArmor profile (container "a" must not set AppArmor profile type to "Unconfined")',
    { pod: { appArmorProfile: { type: "Localhost" } }, own: { appArmorProfile: unconfined } },
  ],
  [
    `forbidden AppArmor profiles (container "a" must not set AppArmor profile type to "Unconfined" and annotations ${appArmor}a="x", ${appArmor}b="y")`,
    { own: { appArmorProfile: unconfined }, annotations: { [`${appArmor}b`]: "y", [`${appArmor}a`]: "x" } },
  ],
  [
    'forbidden AppArmor profiles (pod and container "a" must not set AppArmor profile type to "Unconfined")',
    { pod: { appArmorProfile: unconfined }, own: { appArmorProfile: unconfined } },
  ],
  [
    'forbidden ulimits or sysctls (container "a" must not set "kernel.msgmax", "memlock", "rtprio")',
    options("rtprio memlock nofile", "kernel.msgmax"),
  ],
  [
    'hostPort (containers "b", "c" use hostPorts 1, 2)',
    two({ ports: [{ hostPort: 2 }] }, { ports: [{ hostPort: 1 }] }),
  ],
  [
    'probe or lifecycle host (containers "b", "c" use probe or lifecycle hosts "1", "2", "3", "4")',
    two(
      { readinessProbe: probing("1"), startupProbe: probing("2") },
      { lifecycle: { postStart: probing("3"), preStop: probing("4") } },
    ),
  ],
  ['privileged (container "a" must not set securityContext.privileged=true)', { own: { privileged: true } }],
  [
    'procMount (container "a" must not set securityContext.procMount to "Unmasked")',
    { own: { procMount: "Unmasked" }, spec: { hostUsers: true } },
  ],
  [
    'seLinuxOptions (pod and container "a" set forbidden securityContext.seLinuxOptions: user may not be set; role may not be set)',
    { pod: { seLinuxOptions: { user: "u", type: "container_t" } }, own: { seLinuxOptions: { role: "r" } } },
  ],
  [
    'seLinuxOptions (pod set forbidden securityContext.seLinuxOptions: type "spc_t")',
    { pod: { seLinuxOptions: { type: "spc_t" } } },
  ],
  [
    'seccompProfile (pod and container "a" must not set securityContext.seccompProfile.type to "Unconfined")',
    { pod: { seccompProfile: unconfined }, own: { seccompProfile: unconfined } },
  ],
  [
    'seccompProfile (container "a" must not set securityContext.seccompProfile.type to "Unconfined")',
    { own: { seccompProfile: unconfined } },
  ],
  ["forbidden sysctls (a, b)", { pod: { sysctls: [{ name: "a" }, { name: "b" }] } }],
  [
    'hostProcess (pod and container "a" must not set securityContext.windowsOptions.hostProcess=true)',
    { pod: { windowsOptions: { hostProcess: true } }, own: { windowsOptions: { hostProcess: true } } },
  ],
])("baseline and restricted each report one violation: %s", (message, change) => {
  expect(violationsOf(change, "baseline")).toBe(message);
  expect(violationsOf(change, "restricted")!.split(message)).toHaveLength(2);
});

test.each(["ALL", "SYS_ADMIN", "NET_ADMIN", "NET_RAW", "SYS_PTRACE", "SYS_MODULE", "DAC_READ_SEARCH", "BPF"])(
  "baseline and restricted forbid adding the capability %s",
  (name) => {
    const change = { own: { capabilities: { add: [name] } } };
    const detail = `container "a" must not include "${name}" in securityContext.capabilities.add`;
    expect(violationsOf(change, "baseline")).toBe(`non-default capabilities (${detail})`);
    expect(violationsOf(change, "restricted")).toBe(
      `unrestricted capabilities (container "a" must set securityContext.capabilities.drop=["ALL"]; ${detail})`,
    );
  },
);

test.each<[string, Change]>([
  [
    'restricted volume types (volume "v" uses restricted volume type "nfs")',
    { spec: { volumes: [{ name: "v", nfs: {} }] } },
  ],
  [
    'runAsNonRoot != true (container "a" must not set securityContext.runAsNonRoot=false)',
    { own: { runAsNonRoot: false } },
  ],
  [
    'runAsNonRoot != true (pod and container "a" must not set securityContext.runAsNonRoot=false)',
    { pod: { runAsNonRoot: false }, own: { runAsNonRoot: false } },
  ],
])("the restricted level reports %s", (message, change) => {
  expect(violationsOf(change, "restricted")).toBe(message);
});

const lax = { own: { allowPrivilegeEscalation: true, capabilities: undefined }, pod: { seccompProfile: undefined } };
const sysctl = (name: string) => ({ pod: { sysctls: [{ name: `net.ipv4.${name}` }] } });
test.each<[Change, number, number]>([
  [{ own: { allowPrivilegeEscalation: true }, spec: { os: { name: "linux" } } }, 7, 25],
  [{ own: { allowPrivilegeEscalation: true } }, 7, 8],
  [{ pod: lax.pod }, 18, 19],
  [{ own: { capabilities: {} } }, 21, 22],
  [{ own: { runAsUser: 0 } }, 22, 23],
  [{ ...lax, spec: { os: { name: "windows" } } }, 25, 24],
  [{ own: { runAsUser: 0, runAsNonRoot: false }, spec: { hostUsers: false } }, 35, 34],
  [{ annotations: { [`${seccomp}pod`]: "unconfined" } }, 19, 18],
  [sysctl("ip_local_reserved_ports"), 27, 26],
  [sysctl("tcp_keepalive_time"), 29, 28],
  [sysctl("tcp_notsent_lowat"), 37, 36],
])("the restricted level allows %j in v1.%d, but not in v1.%d", (change, allowing, denying) => {
  expect(violationsOf(change, "restricted", `v1.${allowing}`)).toBeUndefined();
  expect(violationsOf(change, "restricted", `v1.${denying}`)).toBeString();
});

test("before v1.19, seccomp annotations must name a default or local profile", () => {
  const check = (value: string) =>
    violationsOf(
      { annotations: { [`${seccomp}pod`]: value, [`container.${seccomp}a`]: value, other: "unconfined" } },
      "baseline",
      "v1.18",
    );
  for (const value of ["runtime/default", "docker/default", "localhost/a"]) expect(check(value)).toBeUndefined();
  for (const value of ["runtime/defaults", "a/localhost/"])
    expect(check(value)).toBe(
      `seccompProfile (forbidden annotations container.${seccomp}a="${value}", ${seccomp}pod="${value}")`,
    );
});
