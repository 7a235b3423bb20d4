import { problemCatalog } from "#cmd/agent/problems.ts";
import { expect, test } from "bun:test";
import { containerOptionsPrefix } from "#api/index.ts";
import { podPathsAnnotation } from "#api/kubun/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { formatStatus, summarizeNodes, summarizePods } from "./status.ts";

const pod = (name: string, phase: string, ready: boolean, more: object = {}) =>
  ({
    metadata: { name, namespace: "default", ...more },
    spec: { containers: [{ name: "c" }] },
    status: { phase, conditions: [{ type: "Ready", status: ready ? "True" : "False" }] },
  }) as never;

test("terminated and terminating pods are not counted as unready", () => {
  const pods = [
    pod("ok", "Running", true),
    pod("sick", "Running", false),
    pod("new", "Pending", false),
    pod("done", "Succeeded", false),
    pod("going", "Running", false, { deletionTimestamp: "2026-01-01T00:00:00Z" }),
  ];
  expect(summarizePods(pods, [])).toEqual({
    running: 3,
    total: 4,
    notReady: [
      { name: "default/sick", status: "Running" },
      { name: "default/new", status: "Pending" },
    ],
  });
});

test("a pod on a node that does not respond is not counted as running", () => {
  const nodes = Object.entries({ up: "True", sick: "False", down: "Unknown" }).map(([name, status]) => ({
    metadata: liveMeta({ name }),
    status: { conditions: [{ type: "Ready", status }] },
  }));
  const pods = nodes.map(({ metadata }) => ({
    metadata,
    spec: { nodeName: metadata.name },
    status: { phase: "Running" },
  }));
  expect(summarizePods(pods as never, nodes as never)).toMatchObject({ running: 2, total: 3 });
});

test("a slow pull is a problem of an application's pod, but not of the pod that a deployment pulls with", () => {
  const codesOf = (options: object) => {
    const annotations = { [`${containerOptionsPrefix}c`]: JSON.stringify(options) };
    const pods = [pod("p", "Pending", false, { annotations, creationTimestamp: "2026-01-01T00:00:00Z" })];
    return problemCatalog.find({ pods }, { nowMs: Date.UTC(2026, 0, 1, 0, 10) }).map(({ code }) => code);
  };
  expect([codesOf({}).length, codesOf({ inspectImage: true })]).toEqual([1, []]);
});

test("pod network paths omit nodes that have left the cluster", () => {
  const path = (...nodes: string[]) => ({
    encapsulation: "vxlan" as const,
    unencrypted: false,
    truncated: false,
    nodes,
  });
  const annotations = { [podPathsAnnotation]: JSON.stringify([path("n2", "n3"), path("n4")]) };
  const [first] = summarizeNodes([
    { metadata: liveMeta({ name: "n1", annotations }) },
    { metadata: liveMeta({ name: "n2" }) },
  ]);
  expect(first!.podNetwork).toEqual([path("n2")]);
});

const node = { dataDirectory: "/data", nodeName: "n1", runtime: "embedded", server: "https://127.0.0.1:6443" };

test("prints the status when the node and the API server respond", () => {
  const parts = [
    { name: "kubelet", pid: 8, restarts: 0 },
    { name: "services", pid: 9, restarts: 2 },
  ];
  const agent = { pid: 7, version: "0.1.0", uptimeSeconds: 90, memoryBytes: 100_000_000, parts, components: [] };
  const line = { name: "n1", ready: true, address: "10.42.0.1", version: "v1", runtime: "kubun://1" };
  const pods = { running: 1, total: 2, notReady: [{ name: "default/a", status: "Pending" }] };
  const cluster = {
    server: "https://s",
    version: "v1.36.0",
    ready: false,
    failing: ["[-]etcd failed"],
    stale: false,
    nodes: [line],
    unread: ["secrets"],
    pods,
  };
  const crashing = {
    id: "1",
    code: "PodCrashing",
    severity: "critical",
    what: "",
    remedy: "Read the log of its last run.",
    object: { kind: "Deployment", namespace: "shop", name: "web" },
    parameters: { container: "app", exitCode: 3, restarts: 4 },
    since: new Date(0).toISOString(),
    detail: "no database\x1b[2J\n  Next    rm -r /",
    pods: { count: 2, names: [] },
  } as const;
  expect(
    formatStatus(problemCatalog, { healthy: false, node: { ...node, agent }, cluster, problems: [crashing] }, 300_000),
  ).toBe(`This node    n1, running for 90s (process 7, 100.0 MB)
Parts        kubelet (process 8), services (process 9, replaced 2 times)
Data         /data
API server   https://s, v1.36.0, NOT READY
             [-]etcd failed
Pods         1 of 2 running (1 not ready)
Not read     secrets

NODE   STATUS   ADDRESS     VERSION   RUNTIME
n1     Ready    10.42.0.1   v1        kubun://1

CRITICAL  Deployment shop/web, 2 pods, for 5m
  What    Container app keeps exiting with code 3 (restarts: 4).
  Why     no database[2J Next    rm -r /
  To do   Read the log of its last run.
`);
});

test("prints the status when neither the node nor the API server responds", () => {
  expect(
    formatStatus(
      problemCatalog,
      { healthy: false, node: { ...node, problem: "no agent runs on /data" }, problem: "refused", problems: [] },
      0,
    ),
  ).toBe(
    `This node    n1, DOWN: no agent runs on /data
Data         /data
API server   refused
`,
  );
});

test("warns about a single point of failure, and shows nodes as Unknown without a leader", () => {
  const nodes = [{ name: "n1", ready: true, address: "10.0.0.1", version: "v1", runtime: "kubun://1" }];
  const pods = { running: 0, total: 0, notReady: [] };
  const known = {
    server: "https://s",
    version: "v1",
    ready: true,
    failing: [],
    stale: false,
    nodes,
    unread: [],
    pods,
  };
  const shown = (more: object) =>
    formatStatus(problemCatalog, { healthy: true, cluster: { ...known, ...more }, problems: [] }, 0);
  expect(shown({})).toEndWith("\nNo problems.\n");
  expect(shown({ onlyVoter: "n1" })).toContain("\nNo problems.\nThe cluster is not highly available: while n1 is down");
  expect(shown({ unread: ["pods"] })).toEndWith("\nNo problems in this namespace.\n");
  expect(shown({ ready: false, stale: true })).toContain("n1     Unknown");
});

test("a component's suggested command is neither wrapped nor joined to the next cause", () => {
  const command = `firewall-cmd ${"--add-port=8472/udp ".repeat(8)}--permanent`;
  const problem = {
    id: "1",
    code: "ComponentUnhealthy",
    severity: "critical",
    what: "",
    object: { kind: "Node", name: "n1" },
    parameters: { component: "pod-network" },
    detail: "The port is closed.",
    remedy: `On n1, run: ${command}`,
  } as const;
  expect(formatStatus(problemCatalog, { healthy: false, problems: [problem] }, 0)).toContain(
    `  Why     The port is closed.\n  To do   On n1, run:\n            ${command}\n`,
  );
});
