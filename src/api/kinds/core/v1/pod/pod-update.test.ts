import { describe, expect, test } from "bun:test";
import { KindTester } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { pods } from "../pod.ts";

const check = new KindTester(pods, {
  metadata: { name: "web", namespace: "default" },
  spec: {
    containers: [{ name: "a", image: "nginx:1", stdin: false }],
    initContainers: [{ name: "i", image: "busybox:1" }],
    tolerations: [{ key: "k", operator: "Exists", effect: "NoExecute" }],
    activeDeadlineSeconds: 100,
    readinessGates: [],
  },
});
const onlyThese =
  "spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";

type Case = readonly [string, (spec: UntypedJson, pod: UntypedJson) => void, readonly string[]];

test.each<Case>([
  ["nothing", () => {}, []],
  [
    "images",
    (spec) => {
      spec.containers[0].image = "nginx:2";
      spec.initContainers[0].image = "busybox:2";
    },
    [],
  ],
  ["an empty image", (spec) => (spec.containers[0].image = ""), ["spec.containers[0].image: Required value"]],
  [
    "fields that Go clients omit",
    (spec) => {
      delete spec.containers[0].stdin;
      delete spec.readinessGates;
    },
    [],
  ],
  ["an additional toleration", (spec) => spec.tolerations.push({ key: "l", operator: "Exists" }), []],
  ["the time of a toleration", (spec) => (spec.tolerations[0].tolerationSeconds = 5), []],
  [
    "an existing toleration",
    (spec) => (spec.tolerations[0].key = "l"),
    ["spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds"],
  ],
  ["an earlier deadline", (spec) => (spec.activeDeadlineSeconds = 50), []],
  [
    "a later deadline",
    (spec) => (spec.activeDeadlineSeconds = 200),
    ["spec.activeDeadlineSeconds: Invalid value: 200: must be less than or equal to previous value"],
  ],
  [
    "no deadline",
    (spec) => delete spec.activeDeadlineSeconds,
    ["spec.activeDeadlineSeconds: Invalid value: null: must not update from a positive integer to nil value"],
  ],
  [
    "an additional container",
    (spec) => spec.containers.push({ name: "b", image: "x:1" }),
    ["spec.containers: Forbidden: pod updates may not add or remove containers"],
  ],
  ["the node", (spec) => (spec.nodeName = "n1"), [`${onlyThese}\nspec.nodeName: unset → "n1"`]],
  [
    "the command",
    (spec) => (spec.containers[0].command = ["x"]),
    [`${onlyThese}\nspec.containers[0].command: unset → ["x"]`],
  ],
  [
    "the account token",
    (spec) => (spec.automountServiceAccountToken = false),
    [`${onlyThese}\nspec.automountServiceAccountToken: unset → false`],
  ],
  [
    "a gate",
    (spec) => (spec.schedulingGates = [{ name: "g" }]),
    ["spec.schedulingGates[0].name: Forbidden: only deletion is allowed, but found new scheduling gate 'g'"],
  ],
  ["labels", (_, pod) => (pod.metadata.labels = { a: "b" }), []],
  [
    "the annotation of mirror pods",
    (_, pod) => (pod.metadata.annotations = { "kubernetes.io/config.mirror": "x" }),
    [
      "metadata.annotations[kubernetes.io/config.mirror]: Forbidden: may not add mirror pod annotation",
      'metadata.annotations[kubernetes.io/config.mirror]: Invalid value: "x": must set spec.nodeName if mirror pod annotation is set',
    ],
  ],
])("validates a pod update: %s", (_, change, expected) => {
  expect(check.update((pod) => change(pod.spec, pod))).toEqual([...expected]);
});

test("a negative grace period can change to one second", () => {
  const old = check.created((pod) => (pod.spec.terminationGracePeriodSeconds = -1));
  expect(check.update((pod) => (pod.spec.terminationGracePeriodSeconds = 1), old)).toEqual([]);
  expect(check.update((pod) => (pod.spec.terminationGracePeriodSeconds = 2), old)).toHaveLength(1);
});

describe("scheduling constraints of a pod with schedulingGates can be tightened", () => {
  const term = { matchExpressions: [{ key: "a", operator: "Exists" }] };
  const path = "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
  const gated = check.created((pod) => {
    pod.spec.schedulingGates = [{ name: "g" }, { name: "h" }];
    pod.spec.nodeSelector = { disk: "ssd" };
    pod.spec.affinity = {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [term] } },
    };
  });
  const terms = (spec: UntypedJson): UntypedJson =>
    spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms;
  test.each<Case>([
    ["fewer gates", (spec) => spec.schedulingGates.shift(), []],
    ["an additional selector", (spec) => (spec.nodeSelector.zone = "a"), []],
    [
      "a different selector",
      (spec) => (spec.nodeSelector = { zone: "a" }),
      [
        'spec.nodeSelector: Invalid value: {"zone":"a"}: only additions to spec.nodeSelector are allowed (no mutations or deletions)',
      ],
    ],
    ["an additional requirement", (spec) => terms(spec)[0].matchExpressions.push({ key: "b", operator: "Exists" }), []],
    [
      "an additional term",
      (spec) => terms(spec).push(structuredClone(term)),
      [
        `${path}: Invalid value: ${JSON.stringify([term, term])}: no additions/deletions to non-empty NodeSelectorTerms list are allowed`,
      ],
    ],
    [
      "a different requirement",
      (spec) => (terms(spec)[0].matchExpressions[0].key = "z"),
      [
        `${path}[0]: Invalid value: {"matchExpressions":[{"key":"z","operator":"Exists"}]}: only additions are allowed (no mutations or deletions)`,
      ],
    ],
  ])("validates an update with %s", (_, change, expected) => {
    expect(check.update((pod) => change(pod.spec, pod), gated)).toEqual([...expected]);
  });
});

describe("status", () => {
  const finished = { name: "a", state: { terminated: { exitCode: 0 } } };
  const failed = { name: "a", state: { terminated: { exitCode: 1 } } };
  const running = { name: "a", state: { running: {} } };
  const podThat = (restartPolicy: string, status: object): UntypedJson => ({
    ...check.created((pod) => (pod.spec.restartPolicy = restartPolicy)),
    status: { phase: "Running", qosClass: "BestEffort", containerStatuses: [status] },
  });
  const setState = (pod: UntypedJson): void => {
    pod.status.containerStatuses = [running];
  };

  test.each([
    ["Always", finished, []],
    ["OnFailure", failed, []],
    [
      "OnFailure",
      finished,
      ["status.containerStatuses[0].state: Forbidden: may not be transitioned to non-terminated state"],
    ],
    [
      "Never",
      failed,
      ["status.containerStatuses[0].state: Forbidden: may not be transitioned to non-terminated state"],
    ],
  ])("with restartPolicy %s, validates a transition from %j back to running", (policy, before, expected) => {
    expect(check.statusUpdate(setState, podThat(policy, before))).toEqual(expected);
  });

  test("a status update cannot change the spec, ownerReferences, deletionTimestamp or QoS class", () => {
    const next = check.statusUpdated((pod) => {
      pod.spec.nodeName = "n2";
      pod.metadata.ownerReferences = [{}];
      pod.metadata.deletionTimestamp = "t";
      pod.metadata.labels = { a: "b" };
      pod.status = { phase: "Running" };
    });
    expect(next.metadata).toEqual({
      name: "web",
      namespace: "default",
      uid: "uid-1",
      resourceVersion: "1",
      labels: { a: "b" },
    });
    expect(next.spec.nodeName).toBeUndefined();
    expect(next.status).toEqual({ phase: "Running", qosClass: "BestEffort" });
    expect(check.statusUpdate((pod) => (pod.status.qosClass = "Guaranteed"))).toEqual([
      'status.qosClass: Invalid value: "Guaranteed": field is immutable',
    ]);
  });

  test("an update of the main resource ignores status changes", () => {
    expect(check.updated((pod) => (pod.status.phase = "Running")).status.phase).toBe("Pending");
  });

  test.each<Case>([
    ["two families", (_, pod) => (pod.status.podIPs = [{ ip: "10.0.0.1" }, { ip: "fd00::1" }]), []],
    [
      "two addresses of one family",
      (_, pod) => (pod.status.podIPs = [{ ip: "10.0.0.1" }, { ip: "10.0.0.2" }]),
      [
        'status.podIPs: Invalid value: [{"ip":"10.0.0.1"},{"ip":"10.0.0.2"}]: may specify no more than one IP for each IP family',
      ],
    ],
    [
      "an invalid address",
      (_, pod) => (pod.status.podIPs = [{ ip: "x" }]),
      ['status.podIPs[0]: Invalid value: "x": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)'],
    ],
    [
      "different host addresses",
      (_, pod) => Object.assign(pod.status, { hostIP: "10.0.0.1", hostIPs: [{ ip: "10.0.0.2" }] }),
      ['status.hostIPs[0].ip: Invalid value: "10.0.0.2": must be equal to `hostIP`'],
    ],
    [
      "an invalid node name",
      (_, pod) => (pod.status.nominatedNodeName = "N"),
      [
        "status.nominatedNodeName: Invalid value: \"N\": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')",
      ],
    ],
  ])("validates a status update with %s", (_, change, expected) => {
    expect(check.statusUpdate((pod) => change(pod.spec, pod))).toEqual([...expected]);
  });
});
