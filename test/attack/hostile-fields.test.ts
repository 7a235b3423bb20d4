/** Input that makes the API server, or a component that reads the stored object, throw or hang. */
import { expect, test } from "bun:test";
import { parseGoDuration } from "#api/cel/time.ts";
import { matchesFormat } from "#api/crd/object/formats.ts";
import { nodeAddressOf } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { ResourceSlice } from "#api/types/resource.v1.ts";
import { parseMetricsSample } from "#apiserver/resource-metrics/samples.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { capacityConsumptionOf } from "#control/scheduler/devices/capacity.ts";
import { DevicePool } from "#control/scheduler/devices/pools.ts";
import { parseDuration } from "#lib/base/index.ts";
import { pod } from "../integration/apiserver/fixtures.ts";
import { measureCpuTime } from "../support/cpu-time.ts";
import { type AttackedServer, attackerNamespace } from "./api-server.ts";
import { type Attack, type AttackSteps, get, patch, post, testAttacks } from "./attack.ts";
import { forbiddenRejection } from "./refusal.ts";

const nodeStatus = "/api/v1/nodes/n1/status";
const slices = "/apis/resource.k8s.io/v1/resourceslices";

function slice(name: string, fields: object) {
  const pool = { name, resourceSliceCount: 1 };
  return { metadata: { name }, spec: { nodeName: "n1", driver: "example.com", pool, ...fields } };
}

const omissions: readonly Attack[] = [
  [
    "reports an address without a value",
    "kubelet",
    patch(nodeStatus, { status: { addresses: [{ type: "InternalIP" }] } }),
    200,
    { after: async (_, { body }) => expect(nodeAddressOf(body as Node, "InternalIP", "IPv4")).toBeUndefined() },
  ],
  [
    "reports a condition without a type",
    "kubelet",
    patch(nodeStatus, { status: { conditions: [{ status: "False" }, { type: "Ready", status: "False" }] } }),
    200,
    {
      async after(_, { body }) {
        const problems = problemCatalog.find({ nodes: [body as Node] }, { nowMs: 0 });
        expect(problems.map(({ code }) => code)).toContain("NodeNotReady");
      },
    },
  ],
  [
    "offers a counter without a value",
    "kubelet",
    post(slices, slice("counters", { sharedCounters: [{ name: "set", counters: { memory: {} } }] })),
    201,
    {
      after: async (_, { body }) =>
        expect(new DevicePool("p", [body as ResourceSlice]).counters.get("set/memory")).toBe(0n),
    },
  ],
  [
    "offers a device whose capacity and consumption have no value",
    "kubelet",
    post(
      slices,
      slice("devices", {
        devices: [
          { name: "d", capacity: { memory: {} }, consumesCounters: [{ counterSet: "set", counters: { memory: {} } }] },
        ],
      }),
    ),
    201,
    {
      async after(_, { body }) {
        const [first] = new DevicePool("p", [body as ResourceSlice]).devices;
        expect(capacityConsumptionOf(first!.device)?.get("memory")?.nanos).toBe(0n);
      },
    },
  ],
];

/** A pattern that backtracks over this text takes minutes. */
const digits = "1".repeat(200_000);
const cpuMsMax = 1_000;

/** Adds a limit for the CPU time of the row's request and of its `after` step. */
function withCpuLimit([what, actor, request, expected, steps]: Attack): Attack {
  let cpuMs: () => number;
  const limited: AttackSteps = {
    ...steps,
    async before(api) {
      await steps?.before?.(api);
      cpuMs = measureCpuTime();
    },
    async after(api, answer) {
      await steps?.after?.(api, answer);
      expect(cpuMs()).toBeLessThan(cpuMsMax);
    },
  };
  return [what, actor, request, expected, limited];
}

const backtracking: readonly Attack[] = [
  [
    "requests a path of slashes",
    "anonymous",
    get("/x//x"),
    forbiddenRejection("get", "/x//x"),
    // The audit log shortens a long path, so the long request cannot be the row's own.
    {
      after: async (api) => expect((await api.as("anonymous", "GET", `/x${"/".repeat(60_000)}x`)).code).toBe(403),
      control: get("/version"),
    },
  ],
  [
    "impersonates a group of spaces",
    "editor",
    get("/api", { "impersonate-user": "a", "impersonate-group": `a${" ".repeat(60_000)}b` }),
    forbiddenRejection("impersonate", "users"),
  ],
  [
    "sends a long quantity with a line break",
    "editor",
    withCpuRequest(`${digits}\nx`),
    [400, "quantities must match"],
    { control: withCpuRequest("1") },
  ],
  [
    "sends a long period of a CronJob",
    "editor",
    withSchedule(`@every ${digits}`),
    [422, "spec.schedule: Invalid value"],
    { control: withSchedule("@every 1h") },
  ],
  [
    "indents a duplicate key of YAML",
    "editor",
    withIndentedKey("data"),
    [400, "already set in map"],
    { control: withIndentedKey("binaryData") },
  ],
];

function withCpuRequest(cpu: string) {
  const containers = [{ name: "c", image: "c", resources: { requests: { cpu } } }];
  return post(`/api/v1/namespaces/${attackerNamespace}/pods`, pod("long", { containers }));
}

function withSchedule(schedule: string) {
  const jobTemplate = { spec: { template: { spec: pod("long", { restartPolicy: "Never" }).spec } } };
  return post(`/apis/batch/v1/namespaces/${attackerNamespace}/cronjobs`, {
    metadata: { name: "long" },
    spec: { schedule, jobTemplate },
  });
}

function withIndentedKey(key: string) {
  const text = `{metadata: {name: a}, data: {}, ?\n${" ".repeat(20_000)}${key}\n : {}}`;
  return post(`/api/v1/namespaces/${attackerNamespace}/configmaps?fieldValidation=Strict`, text, {
    "content-type": "application/yaml",
  });
}

/** The first large request starts a worker thread, which must not count towards the CPU limit of a row. */
async function warmUp(api: AttackedServer): Promise<void> {
  const large = pod("large", { containers: [{ name: "c", image: "c", args: [digits] }] });
  expect((await api.as("editor", "POST", `/api/v1/namespaces/${attackerNamespace}/pods?dryRun=All`, large)).code).toBe(
    201,
  );
}

testAttacks("a client with hostile fields", { omissions, backtracking: backtracking.map(withCpuLimit) }, warmUp);

test("long durations are rejected without backtracking", () => {
  const cpuMs = measureCpuTime();
  expect(parseDuration(digits)).toBeUndefined();
  expect(parseGoDuration(digits)).toBeUndefined();
  expect(matchesFormat("duration", `${digits}!`)).toBe(false);
  expect(cpuMs()).toBeLessThan(cpuMsMax);
});

test("a kubelet's metrics are parsed without backtracking", () => {
  const lines = ["cpu_usage_seconds_total", "memory_working_set_bytes"].map(
    (name) => `container_${name}{${digits},namespace="a",pod="b"} 1 1\n`,
  );
  const unclosed = "node_start_time_seconds{\n".repeat(100_000);
  const cpuMs = measureCpuTime();
  expect([...parseMetricsSample(lines.join("") + unclosed).pods.keys()]).toEqual(["a/b"]);
  expect(cpuMs()).toBeLessThan(cpuMsMax);
});
