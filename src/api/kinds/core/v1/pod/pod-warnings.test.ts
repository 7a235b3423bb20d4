import { expect, test } from "bun:test";
import { KindTester } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { deployments } from "#api/kinds/apps/v1/deployment.ts";
import { pods } from "../pod.ts";

const spec = { containers: [{ name: "a", image: "x:1" }] };
const check = new KindTester(pods, { metadata: { name: "web", namespace: "default" }, spec });

test.each<readonly [string, (pod: UntypedJson) => void, readonly string[]]>([
  ["an ordinary pod", () => {}, []],
  [
    "a name with dots",
    (pod) => (pod.metadata.name = "a.b"),
    [
      "metadata.name: this is used in the Pod's hostname, which can result in surprising behavior; a DNS label is recommended: [must not contain dots]",
    ],
  ],
  [
    "a repeated variable",
    (pod) =>
      (pod.spec.containers[0].env = [
        { name: "A", value: "1" },
        { name: "A", value: "2" },
      ]),
    ['spec.containers[0].env[1]: hides previous definition of "A", which may be dropped when using apply'],
  ],
  [
    "a repeated port",
    (pod) => (pod.spec.containers[0].ports = [{ containerPort: 80 }, { containerPort: 80, name: "b" }]),
    ["spec.containers[0].ports[1]: duplicate port definition with spec.containers[0].ports[0]"],
  ],
  [
    "a fraction of a byte",
    (pod) => (pod.spec.containers[0].resources = { requests: { memory: "128m" } }),
    ['spec.containers[0].resources.requests[memory]: fractional byte value "128m" is invalid, must be an integer'],
  ],
  [
    "a deprecated label",
    (pod) => (pod.spec.nodeSelector = { "beta.kubernetes.io/os": "linux" }),
    ['spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use "kubernetes.io/os" instead'],
  ],
])("returns the expected warnings for %s", (_, change, expected) => {
  expect(pods.warnings?.(check.created(change), undefined)).toEqual([...expected]);
});

test("a repeated update does not repeat warnings", () => {
  const pod = check.created((each) => (each.spec.terminationGracePeriodSeconds = -1));
  expect(pods.warnings?.(structuredClone(pod), pod)).toEqual([]);
});

test("returns warnings for pod templates", () => {
  const deployment = {
    metadata: { name: "web" },
    spec: { template: { spec: { ...spec, terminationGracePeriodSeconds: -1 } } },
  } as UntypedJson;
  expect(deployments.warnings?.(deployment, undefined)).toEqual([
    "spec.template.spec.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will be treated as 1",
  ]);
});

test("a status update keeps podIP and podIPs in sync", () => {
  const written = (status: object): UntypedJson => check.statusUpdated((pod) => (pod.status = status)).status;
  expect(written({ podIP: "10.0.0.1" })).toMatchObject({ podIP: "10.0.0.1", podIPs: [{ ip: "10.0.0.1" }] });
  expect(written({ podIPs: [{ ip: "10.0.0.1" }, { ip: "fd00::1" }] })).toMatchObject({ podIP: "10.0.0.1" });
  expect(written({ podIP: "10.0.0.2", podIPs: [{ ip: "10.0.0.1" }] })).toMatchObject({ podIPs: [{ ip: "10.0.0.2" }] });
});

test("a negative grace period of a pod becomes one second, so only templates get a warning for it", () => {
  const pod = check.created(({ spec }) => (spec.terminationGracePeriodSeconds = -1));
  expect([pod.spec?.terminationGracePeriodSeconds, pods.warnings?.(pod, undefined)]).toEqual([1, []]);
});
