import { describe, expect, test } from "bun:test";
import { podSecurityChecks, type PodSecuritySubject } from "./checks.ts";
import { isStricter, podSecurityPolicyOf, podSecurityViolations } from "./policy.ts";

const restricted = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  runAsNonRoot: true,
  seccompProfile: { type: "RuntimeDefault" },
};
const pod = (spec: object = {}, annotations: Record<string, string> = {}): PodSecuritySubject =>
  ({ metadata: { annotations }, spec: { containers: [{ name: "a" }], ...spec } }) as PodSecuritySubject;
const container = (name: string, securityContext: object, rest: object = {}) => ({ name, securityContext, ...rest });
const two = (securityContext: object) =>
  pod({ containers: [container("a", securityContext), container("b", securityContext)] });
const find = (id: string, subject: PodSecuritySubject) => {
  const found = podSecurityChecks.find((check) => check.id === id)!.find({ ...subject, minor: Infinity });
  return found && `${found.reason}: ${found.detail}`;
};

describe("a Pod Security check detects", () => {
  test.each<[string, PodSecuritySubject, string | undefined]>([
    [
      "allowPrivilegeEscalation",
      two({}),
      'allowPrivilegeEscalation != false: containers "a", "b" must set securityContext.allowPrivilegeEscalation=false',
    ],
    ["allowPrivilegeEscalation", pod({ os: { name: "windows" } }), undefined],
    [
      "appArmorProfile",
      pod({ securityContext: { appArmorProfile: { type: "Unconfined" } } }),
      'forbidden AppArmor profile: pod must not set AppArmor profile type to "Unconfined"',
    ],
    [
      "appArmorProfile",
      pod({}, { "container.apparmor.security.beta.kubernetes.io/a": "unconfined" }),
      'forbidden AppArmor profile: annotation container.apparmor.security.beta.kubernetes.io/a="unconfined"',
    ],
    ["appArmorProfile", two({ appArmorProfile: { type: "Localhost" } }), undefined],
    [
      "capabilities_baseline",
      two({ capabilities: { add: ["NET_RAW", "CHOWN"] } }),
      'non-default capabilities: containers "a", "b" must not include "NET_RAW" in securityContext.capabilities.add',
    ],
    [
      "capabilities_restricted",
      two({ capabilities: { add: ["CHOWN"], drop: ["ALL"] } }),
      'unrestricted capabilities: containers "a", "b" must not include "CHOWN" in securityContext.capabilities.add',
    ],
    [
      "capabilities_restricted",
      pod(),
      'unrestricted capabilities: container "a" must set securityContext.capabilities.drop=["ALL"]',
    ],
    ["hostNamespaces", pod({ hostNetwork: true, hostPID: true }), "host namespaces: hostNetwork=true, hostPID=true"],
    [
      "hostPathVolumes",
      pod({
        volumes: [
          { name: "v", hostPath: { path: "/" } },
          { name: "w", emptyDir: {} },
        ],
      }),
      'hostPath volumes: volume "v"',
    ],
    [
      "hostPorts",
      pod({ containers: [{ name: "a", ports: [{ containerPort: 1, hostPort: 80 }, { containerPort: 2 }] }] }),
      'hostPort: container "a" uses hostPort 80',
    ],
    [
      "hostProbesAndHostLifecycle",
      pod({ containers: [{ name: "a", livenessProbe: { httpGet: { host: "10.0.0.1" } } }] }),
      'probe or lifecycle host: container "a" uses probe or lifecycle hosts "10.0.0.1"',
    ],
    [
      "privileged",
      two({ privileged: true }),
      'privileged: containers "a", "b" must not set securityContext.privileged=true',
    ],
    [
      "privileged",
      pod({ ephemeralContainers: [container("e", { privileged: true })] }),
      'privileged: container "e" must not set securityContext.privileged=true',
    ],
    [
      "procMount",
      two({ procMount: "Unmasked" }),
      'procMount: containers "a", "b" must not set securityContext.procMount to "Unmasked"',
    ],
    ["procMount", pod({ hostUsers: false, containers: [container("a", { procMount: "Unmasked" })] }), undefined],
    [
      "procMount_restricted",
      pod({ hostUsers: false, containers: [container("a", { procMount: "Unmasked" })] }),
      'procMount: container "a" must not set securityContext.procMount to "Unmasked"',
    ],
    [
      "hostProbesAndHostLifecycle",
      pod({ containers: [container("a", {}, { livenessProbe: { httpGet: { host: "127.0.0.1", port: 2379 } } })] }),
      'probe or lifecycle host: container "a" uses probe or lifecycle hosts "127.0.0.1"',
    ],
    [
      "restrictedVolumes",
      pod({
        volumes: [
          { name: "v", hostPath: {} },
          { name: "w", nfs: {} },
          { name: "x", secret: {} },
        ],
      }),
      'restricted volume types: volumes "v", "w" use restricted volume types "hostPath", "nfs"',
    ],
    ["runAsNonRoot", pod(), 'runAsNonRoot != true: pod or container "a" must set securityContext.runAsNonRoot=true'],
    [
      "runAsNonRoot",
      pod({ securityContext: { runAsNonRoot: false }, containers: [container("a", { runAsNonRoot: true })] }),
      "runAsNonRoot != true: pod must not set securityContext.runAsNonRoot=false",
    ],
    ["runAsNonRoot", pod({ securityContext: { runAsNonRoot: true } }), undefined],
    [
      "runAsUser",
      pod({ securityContext: { runAsUser: 0 }, containers: [container("a", { runAsUser: 0 })] }),
      'runAsUser=0: pod and container "a" must not set runAsUser=0',
    ],
    [
      "seLinuxOptions",
      two({ seLinuxOptions: { type: "spc_t", user: "u" } }),
      'seLinuxOptions: containers "a", "b" set forbidden securityContext.seLinuxOptions: type "spc_t"; user may not be set',
    ],
    ["seLinuxOptions", two({ seLinuxOptions: { type: "container_t" } }), undefined],
    ["seccompProfile_baseline", pod(), undefined],
    [
      "seccompProfile_baseline",
      two({ seccompProfile: { type: "Unconfined" } }),
      'seccompProfile: containers "a", "b" must not set securityContext.seccompProfile.type to "Unconfined"',
    ],
    [
      "seccompProfile_restricted",
      pod(),
      'seccompProfile: pod or container "a" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"',
    ],
    [
      "sysctls",
      pod({
        securityContext: {
          sysctls: [
            { name: "kernel.msgmax", value: "1" },
            { name: "net.ipv4.tcp_syncookies", value: "1" },
          ],
        },
      }),
      "forbidden sysctls: kernel.msgmax",
    ],
    [
      "windowsHostProcess",
      pod({ securityContext: { windowsOptions: { hostProcess: true } } }),
      "hostProcess: pod must not set securityContext.windowsOptions.hostProcess=true",
    ],
  ])("%s", (id, subject, expected) => {
    expect(find(id, subject)).toBe(expected as string);
  });
});

test("check IDs are unique and sorted", () => {
  const ids = podSecurityChecks.map(({ id }) => id);
  expect(ids).toEqual([...new Set(ids)].sort());
});

describe("Pod Security levels", () => {
  const latest = (level: "privileged" | "baseline" | "restricted") => ({ level, version: "latest" });

  test("restricted lists all violations in one message", () => {
    expect(podSecurityViolations(pod(), latest("restricted"))).toBe(
      'allowPrivilegeEscalation != false (container "a" must set securityContext.allowPrivilegeEscalation=false), unrestricted capabilities (container "a" must set securityContext.capabilities.drop=["ALL"]), runAsNonRoot != true (pod or container "a" must set securityContext.runAsNonRoot=true), seccompProfile (pod or container "a" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")',
    );
  });

  test("a pod can satisfy every level", () => {
    const careful = pod({ containers: [container("a", restricted)], volumes: [{ name: "v", emptyDir: {} }] });
    expect(podSecurityViolations(careful, latest("restricted"))).toBeUndefined();
  });

  test("an ordinary pod satisfies baseline, a pod with host access only privileged", () => {
    const wild = pod({ hostNetwork: true, volumes: [{ name: "v", hostPath: { path: "/" } }] });
    expect(podSecurityViolations(pod(), latest("baseline"))).toBeUndefined();
    expect(podSecurityViolations(wild, latest("baseline"))).toBe(
      'host namespaces (hostNetwork=true), hostPath volumes (volume "v")',
    );
    expect(podSecurityViolations(wild, latest("restricted"))).toContain("restricted volume types");
    expect(podSecurityViolations(wild, latest("restricted"))).not.toContain("hostPath volumes");
    expect(podSecurityViolations(wild, latest("privileged"))).toBeUndefined();
  });
});

describe("namespace labels", () => {
  const label = (name: string) => `pod-security.kubernetes.io/${name}`;

  test("set a level and a version for each mode", () => {
    const { modes, errors } = podSecurityPolicyOf({
      [label("enforce")]: "baseline",
      [label("warn")]: "restricted",
      [label("warn-version")]: "v1.30",
    });
    expect(errors).toEqual([]);
    expect(modes).toEqual({
      enforce: { level: "baseline", version: "latest" },
      audit: { level: "privileged", version: "latest" },
      warn: { level: "restricted", version: "v1.30" },
    });
  });

  test("that are invalid are an error, and count as restricted for enforce", () => {
    const { modes, errors } = podSecurityPolicyOf({ [label("enforce")]: "strict", [label("warn-version")]: "1.30" });
    expect(modes.enforce.level).toBe("restricted");
    expect(modes.warn.level).toBe("privileged");
    expect(errors.map(({ field, detail }) => `${field}: ${detail}`)).toEqual([
      "metadata.labels[pod-security.kubernetes.io/enforce]: must be one of privileged, baseline, restricted",
      'metadata.labels[pod-security.kubernetes.io/warn-version]: must be "latest" or "v1.x"',
    ]);
  });

  test("levels are ordered by strictness", () => {
    const { modes: strict } = podSecurityPolicyOf({ [label("enforce")]: "restricted" });
    expect(isStricter(strict.enforce, strict.audit)).toBe(true);
    expect(isStricter(strict.audit, strict.enforce)).toBe(false);
  });
});

test.each<[string, object, string, string]>([
  [
    "probe or lifecycle host",
    { containers: [{ name: "a", livenessProbe: { tcpSocket: { host: "x" } } }] },
    "v1.33",
    "v1.34",
  ],
  ["forbidden sysctls", { securityContext: { sysctls: [{ name: "net.ipv4.tcp_rmem" }] } }, "v1.32", "v1.31"],
  ["seLinuxOptions", { securityContext: { seLinuxOptions: { type: "container_engine_t" } } }, "v1.31", "v1.30"],
  ["procMount", { hostUsers: false, containers: [container("a", { procMount: "Unmasked" })] }, "v1.35", "v1.34"],
])("the label's version determines the result for %s", (reason, spec, allowing, refusing) => {
  expect(podSecurityViolations(pod(spec), { level: "baseline", version: allowing })).toBeUndefined();
  expect(podSecurityViolations(pod(spec), { level: "baseline", version: refusing })).toStartWith(reason);
});
