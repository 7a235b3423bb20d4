/** Validation of the parts of a pod other than its containers. */
import { describe, expect, test } from "bun:test";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { podTester, testInvalidPods } from "#test/conformance/kinds/invalid-pods.ts";

test("a valid pod passes validation", () => {
  expect(podTester.create()).toEqual([]);
});

describe("volumes and mounts", () => {
  const volume = (source: object) => (spec: UntypedJson) => (spec.volumes = [{ name: "config", ...source }]);
  testInvalidPods([
    [
      "mount without a volume",
      (spec) => (spec.volumes = []),
      ['spec.containers[0].volumeMounts[0].name: Not found: "config"'],
    ],
    [
      "two sources",
      volume({ emptyDir: {}, hostPath: { path: "/x" } }),
      [
        "spec.volumes[0].hostPath: Forbidden: may not specify more than 1 volume type",
        'spec.containers[0].volumeMounts[0].name: Not found: "config"',
      ],
    ],
    [
      "same name",
      (spec) => spec.volumes.push({ name: "config", emptyDir: {} }),
      ['spec.volumes[1].name: Duplicate value: "config"'],
    ],
    [
      "mode",
      (spec) => (spec.volumes[0].configMap.defaultMode = 0o1000),
      [
        "spec.volumes[0].configMap.defaultMode: Invalid value: 512: must be a number between 0 and 0777 (octal), both inclusive",
        'spec.containers[0].volumeMounts[0].name: Not found: "config"',
      ],
    ],
    [
      "path outside the volume",
      (spec) => spec.volumes.push({ name: "s", secret: { secretName: "s", items: [{ key: "k", path: "../x" }] } }),
      ["spec.volumes[1].secret.items[0].path: Invalid value: \"../x\": must not contain '..'"],
    ],
    [
      "overlapping paths",
      (spec) =>
        spec.volumes.push({
          name: "p",
          projected: {
            sources: [
              { secret: { name: "s", items: [{ key: "k", path: "x" }] } },
              { configMap: { name: "c", items: [{ key: "k", path: "x" }] } },
            ],
          },
        }),
      ['spec.volumes[1].projected: Invalid value: "c": conflicting duplicate paths'],
    ],
    [
      "short-lived token",
      (spec) =>
        spec.volumes.push({
          name: "p",
          projected: { sources: [{ serviceAccountToken: { path: "t", expirationSeconds: 60 } }] },
        }),
      [
        "spec.volumes[1].projected.sources[0].serviceAccountToken.expirationSeconds: Invalid value: 60: may not specify a duration less than 10 minutes",
      ],
    ],
    [
      "token without a service account",
      (spec) => {
        delete spec.serviceAccountName;
        spec.volumes.push({ name: "p", projected: { sources: [{ serviceAccountToken: { path: "t" } }] } });
      },
      [
        "spec.volumes[1].projected.sources[0].serviceAccountToken: Forbidden: must not be specified when serviceAccountName is not set",
      ],
    ],
    [
      "no claim",
      (spec) => spec.volumes.push({ name: "p", persistentVolumeClaim: {} }),
      ["spec.volumes[1].persistentVolumeClaim.claimName: Required value"],
    ],
    [
      "negative size",
      (spec) => spec.volumes.push({ name: "p", emptyDir: { sizeLimit: "-1" } }),
      ["spec.volumes[1].emptyDir.sizeLimit: Forbidden: SizeLimit field must be a valid resource quantity"],
    ],
    [
      "ephemeral without size",
      (spec) =>
        spec.volumes.push({
          name: "p",
          ephemeral: { volumeClaimTemplate: { spec: { accessModes: ["ReadWriteOnce"] } } },
        }),
      ["spec.volumes[1].ephemeral.volumeClaimTemplate.spec.resources[storage]: Required value"],
    ],
    [
      "same path",
      (spec) => spec.containers[0].volumeMounts.push({ name: "config", mountPath: "/etc/app" }),
      ['spec.containers[0].volumeMounts[1].mountPath: Invalid value: "/etc/app": must be unique'],
    ],
    [
      "subPath with ..",
      (spec) => (spec.containers[0].volumeMounts[0].subPath = "a/../b"),
      ["spec.containers[0].volumeMounts.subPath: Invalid value: \"a/../b\": must not contain '..'"],
    ],
    [
      "bidirectional propagation without privileges",
      (spec) => (spec.containers[0].volumeMounts[0].mountPropagation = "Bidirectional"),
      [
        "spec.containers[0].volumeMounts.mountPropagation: Forbidden: Bidirectional mount propagation is available only to privileged containers",
      ],
    ],
    [
      "block device of a config map",
      (spec) =>
        Object.assign(spec.containers[0], {
          volumeMounts: [],
          volumeDevices: [{ name: "config", devicePath: "/dev/x" }],
        }),
      [
        'spec.containers[0].volumeDevices[0].name: Invalid value: "config": can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode',
      ],
    ],
  ]);
});

describe("scheduling", () => {
  const affinity = "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution";
  const nodeTerms = (terms: object[]) => (spec: UntypedJson) =>
    (spec.affinity = {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } },
    });
  testInvalidPods([
    [
      "no terms",
      nodeTerms([]),
      [`${affinity}.nodeSelectorTerms: Required value: must have at least one node selector term`],
    ],
    [
      "no values",
      nodeTerms([{ matchExpressions: [{ key: "k", operator: "In" }] }]),
      [
        `${affinity}.nodeSelectorTerms[0].matchExpressions[0].values: Required value: must be specified when \`operator\` is 'In' or 'NotIn'`,
      ],
    ],
    [
      "field",
      nodeTerms([{ matchFields: [{ key: "spec.x", operator: "In", values: ["a"] }] }]),
      [`${affinity}.nodeSelectorTerms[0].matchFields[0].key: Invalid value: "spec.x": not a valid field selector key`],
    ],
    [
      "weight",
      (spec) =>
        (spec.affinity = {
          podAntiAffinity: {
            preferredDuringSchedulingIgnoredDuringExecution: [
              { weight: 0, podAffinityTerm: { topologyKey: "zone", labelSelector: {} } },
            ],
          },
        }),
      [
        "spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].weight: Invalid value: 0: must be in the range 1-100",
      ],
    ],
    [
      "toleration without key",
      (spec) => (spec.tolerations = [{ operator: "Equal", value: "x" }]),
      [
        'spec.tolerations[0].operator: Invalid value: "Equal": operator must be Exists when `key` is empty, which means "match all values and all keys"',
      ],
    ],
    [
      "tolerationSeconds without NoExecute",
      (spec) => (spec.tolerations = [{ key: "k", operator: "Exists", effect: "NoSchedule", tolerationSeconds: 1 }]),
      [
        "spec.tolerations[0].effect: Invalid value: \"NoSchedule\": effect must be 'NoExecute' when `tolerationSeconds` is set",
      ],
    ],
    [
      "spread",
      (spec) => (spec.topologySpreadConstraints = [{ maxSkew: 0, topologyKey: "zone", whenUnsatisfiable: "Never" }]),
      [
        "spec.topologySpreadConstraints[0].maxSkew: Invalid value: 0: must be greater than zero",
        'spec.topologySpreadConstraints[0].whenUnsatisfiable: Unsupported value: "Never": supported values: "DoNotSchedule", "ScheduleAnyway"',
      ],
    ],
    [
      "the same spread twice",
      (spec) => {
        const constraint = { maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "DoNotSchedule" };
        spec.topologySpreadConstraints = [constraint, constraint];
      },
      ['spec.topologySpreadConstraints[0].{topologyKey, whenUnsatisfiable}: Duplicate value: "{zone, DoNotSchedule}"'],
    ],
    [
      "a node and gates",
      (spec) => Object.assign(spec, { nodeName: "n", schedulingGates: [{ name: "g" }] }),
      ["spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared"],
    ],
  ]);
});

describe("other PodSpec fields", () => {
  testInvalidPods([
    [
      "restart policy",
      (spec) => (spec.restartPolicy = "Maybe"),
      ['spec.restartPolicy: Unsupported value: "Maybe": supported values: "Always", "OnFailure", "Never"'],
    ],
    [
      "DNS without servers",
      (spec) => (spec.dnsPolicy = "None"),
      ["spec.dnsConfig: Required value: must provide `dnsConfig` when `dnsPolicy` is None"],
    ],
    [
      "DNS server",
      (spec) => (spec.dnsConfig = { nameservers: ["dns"] }),
      [
        'spec.dnsConfig.nameservers[0]: Invalid value: "dns": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)',
      ],
    ],
    [
      "DNS searches may have underscores, dots at the end, and the root",
      (spec) => (spec.dnsConfig = { searches: ["_a.b.", "."] }),
      [],
    ],
    [
      "host alias",
      (spec) => (spec.hostAliases = [{ ip: "1.2.3", hostnames: ["a"] }]),
      ['spec.hostAliases[0].ip: Invalid value: "1.2.3": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)'],
    ],
    [
      "deadline",
      (spec) => (spec.activeDeadlineSeconds = 0),
      ["spec.activeDeadlineSeconds: Invalid value: 0: must be between 1 and 2147483647, inclusive"],
    ],
    ["hostname", (spec) => (spec.hostname = "a.b"), ['spec.hostname: Invalid value: "a.b": must not contain dots']],
    [
      "deletion cost",
      (_, pod) => (pod.metadata.annotations = { "controller.kubernetes.io/pod-deletion-cost": "+5" }),
      [
        'metadata.annotations[controller.kubernetes.io/pod-deletion-cost]: Invalid value: "+5": must be a 32bit integer',
      ],
    ],
    [
      "fence",
      (_, pod) => (pod.metadata.annotations = { "kubun.dev/fence-after": "1s" }),
      [
        'metadata.annotations[kubun.dev/fence-after]: Invalid value: "1s": must be a duration of at least 5s, such as 10s',
      ],
    ],
  ]);
});
