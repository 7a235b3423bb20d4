import { expect, test } from "bun:test";
import { KindTester, ago, hour, minute, second } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { pods } from "../pod.ts";
import { podSummary } from "./columns.ts";

const check = new KindTester(pods, {});

interface Given {
  readonly meta?: object;
  readonly spec?: object;
  readonly status?: object;
}

function pod({ meta, spec, status }: Given): UntypedJson {
  return {
    metadata: { name: "web-1", creationTimestamp: ago(3 * hour + 12 * minute), ...meta },
    spec: { containers: [{ name: "a" }, { name: "b" }], ...spec },
    status: { phase: "Running", ...status },
  };
}

const running = { ready: true, restartCount: 0, state: { running: {} } };
const waiting = (reason: string): object => ({ ready: false, restartCount: 0, state: { waiting: { reason } } });
const terminated = (of: object): object => ({ ready: false, restartCount: 0, state: { terminated: of } });
const done = terminated({ exitCode: 0, reason: "Completed" });
const initializing = { phase: "Pending", containerStatuses: [waiting("PodInitializing"), waiting("PodInitializing")] };
const initSpec = { initContainers: [{ name: "i" }, { name: "s", restartPolicy: "Always" }] };
const one = { containers: [{ name: "a" }] };

test.each<[string, string, Given]>([
  ["0/2", "Pending", { status: { phase: "Pending" } }],
  [
    "0/2",
    "ContainerCreating",
    { status: { phase: "Pending", containerStatuses: [waiting("ContainerCreating"), waiting("ContainerCreating")] } },
  ],
  ["2/2", "Running", { status: { containerStatuses: [running, running] } }],
  ["1/2", "CrashLoopBackOff", { status: { containerStatuses: [running, waiting("CrashLoopBackOff")] } }],
  ["1/2", "NotReady", { status: { containerStatuses: [running, done] } }],
  [
    "1/2",
    "Running",
    { status: { containerStatuses: [running, done], conditions: [{ type: "Ready", status: "True" }] } },
  ],
  ["0/1", "Completed", { spec: one, status: { phase: "Succeeded", containerStatuses: [done] } }],
  [
    "0/1",
    "Error",
    { spec: one, status: { phase: "Failed", containerStatuses: [terminated({ exitCode: 1, reason: "Error" })] } },
  ],
  ["0/1", "ExitCode:3", { spec: one, status: { containerStatuses: [terminated({ exitCode: 3 })] } }],
  ["0/1", "Signal:9", { spec: one, status: { containerStatuses: [terminated({ exitCode: 137, signal: 9 })] } }],
  ["0/1", "Evicted", { spec: one, status: { phase: "Failed", reason: "Evicted" } }],
  [
    "0/2",
    "SchedulingGated",
    {
      status: { phase: "Pending", conditions: [{ type: "PodScheduled", status: "False", reason: "SchedulingGated" }] },
    },
  ],
  [
    "0/3",
    "Init:0/2",
    { spec: initSpec, status: { ...initializing, initContainerStatuses: [{ name: "i", ...running, ready: false }] } },
  ],
  [
    "0/3",
    "Init:Error",
    {
      spec: initSpec,
      status: {
        ...initializing,
        initContainerStatuses: [{ name: "i", ...terminated({ exitCode: 1, reason: "Error" }) }],
      },
    },
  ],
  [
    "0/3",
    "Init:ExitCode:2",
    {
      spec: initSpec,
      status: { ...initializing, initContainerStatuses: [{ name: "i", ...terminated({ exitCode: 2 }) }] },
    },
  ],
  [
    "0/3",
    "Init:CrashLoopBackOff",
    {
      spec: initSpec,
      status: { ...initializing, initContainerStatuses: [{ name: "i", ...waiting("CrashLoopBackOff") }] },
    },
  ],
  [
    "0/3",
    "Init:1/2",
    {
      spec: initSpec,
      status: {
        ...initializing,
        initContainerStatuses: [
          { name: "i", ...done },
          { name: "s", ...waiting("PodInitializing") },
        ],
      },
    },
  ],
  [
    "1/3",
    "PodInitializing",
    {
      spec: initSpec,
      status: {
        ...initializing,
        initContainerStatuses: [
          { name: "i", ...done },
          { name: "s", ...running, started: true },
        ],
      },
    },
  ],
  [
    "3/3",
    "Running",
    {
      spec: initSpec,
      status: {
        containerStatuses: [running, running],
        initContainerStatuses: [
          { name: "i", ...done },
          { name: "s", ...running, started: true },
        ],
      },
    },
  ],
  ["2/2", "Terminating", { meta: { deletionTimestamp: ago(0) }, status: { containerStatuses: [running, running] } }],
  [
    "2/2",
    "Unknown",
    { meta: { deletionTimestamp: ago(0) }, status: { reason: "NodeLost", containerStatuses: [running, running] } },
  ],
  [
    "0/1",
    "Completed",
    { meta: { deletionTimestamp: ago(0) }, spec: one, status: { phase: "Succeeded", containerStatuses: [done] } },
  ],
])("shows READY %s and STATUS %s", (ready, status, given) => {
  expect(podSummary(pod(given))).toMatchObject({ ready, status });
});

test("shows the time of the last restart; ignores restarts of init containers after the initialization", () => {
  const restarted = (count: number, msAgo: number): object => ({
    restartCount: count,
    lastState: { terminated: { finishedAt: ago(msAgo) } },
  });
  const object = pod({
    spec: initSpec,
    status: {
      initContainerStatuses: [
        { name: "i", ...done, ...restarted(7, minute) },
        { name: "s", ...running, started: true, ...restarted(1, 30 * minute) },
      ],
      containerStatuses: [{ ...running, ...restarted(2, 5 * minute) }, running],
    },
  });
  expect(check.row(object)["Restarts"]).toBe("3 (5m ago)");
  const stuck = pod({
    spec: initSpec,
    status: {
      ...initializing,
      initContainerStatuses: [{ name: "i", ...waiting("CrashLoopBackOff"), ...restarted(4, 20 * second) }],
    },
  });
  expect(check.row(stuck)["Restarts"]).toBe("4 (20s ago)");
  expect(check.row(pod({}))["Restarts"]).toBe("0");
});

test("prints every column of a pod's table row", () => {
  const object = pod({
    spec: { nodeName: "n1", readinessGates: [{ conditionType: "a/b" }, { conditionType: "c/d" }] },
    status: {
      containerStatuses: [running, running],
      podIPs: [{ ip: "10.42.0.5" }, { ip: "fd00::5" }],
      nominatedNodeName: "n2",
      conditions: [{ type: "a/b", status: "True" }],
    },
  });
  expect(check.row(object)).toEqual({
    Name: "web-1",
    Ready: "2/2",
    Status: "Running",
    Restarts: "0",
    Age: "3h12m",
    IP: "10.42.0.5",
    Node: "n1",
    "Nominated Node": "n2",
    "Readiness Gates": "1/2",
  });
});
