/** The log history in a kubelet. The simulated runtime's logs are read through its API, as Docker's are. */
import { expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInformer, resourceReferences } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { endOfNodeLogs, type NodeLogQuery } from "#features/monitoring/api/index.ts";
import { logHistoryExtension } from "#features/monitoring/node/index.ts";
import type { LogHistoryOptions } from "#features/monitoring/node/logs/log-history.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import type { KubeletExtension } from "#node/kubelet/public.ts";
import { startKubelet, type TestKubelet } from "../kubelet/harness.ts";
import { dayMs, summarize } from "./log-fixtures.ts";

const simulation = { script: () => ({ output: ["boom"], exitCode: 1, exitAfterMs: 100 }) };
const hasRestarted = (count: number) => (pod: Pod | undefined) =>
  (pod?.status?.containerStatuses?.[0]?.restartCount ?? 0) >= count;
const podPath = "/api/v1/namespaces/default/pods/web";
const hasNoContainers = (t: TestKubelet) => async () => (await t.runtime.listContainers()).length === 0;

function start(
  { directory = testDirectory(), ...overrides }: Partial<LogHistoryOptions> = {},
  hooks: KubeletExtension = {},
) {
  const searchCommand = [process.execPath, "cmd/agent/main.ts", "search-logs"];
  const options = {
    directory,
    retentionMs: dayMs,
    bytesMax: 2 ** 20,
    hasSpaceFor: () => true,
    logFilesMax: undefined,
    searchCommand,
  };
  return startKubelet({
    simulation,
    async atEachStart(world, client) {
      const namespaces = createInformer({ world, client, resource: resourceReferences.namespaces });
      namespaces.start();
      return {
        extensions: [
          { ...logHistoryExtension({ ...options, namespaces, ...overrides }), ...hooks },
          { stop: async () => namespaces.stop() },
        ],
      };
    },
  });
}

async function search(t: TestKubelet, fields: Partial<NodeLogQuery> = {}): Promise<readonly string[]> {
  const { metadata } = await t.client.get(resourceReferences.namespaces, { name: "default" });
  const query = JSON.stringify({ namespace: "default", namespaceUid: metadata.uid, ...fields });
  const request = new Request(`https://kubelet/containerLogHistory?${new URLSearchParams({ query })}`);
  const text = await (await t.kubelet.api.handle(request, { type: "apiServer" })).text();
  // A heartbeat may follow the end.
  expect(text.trimEnd()).toEndWith(endOfNodeLogs);
  return summarize(text.replace(endOfNodeLogs, ""));
}

test("a pod that is deleted while the kubelet is down keeps its logs, under its workload and namespace UID", async () => {
  await using t = await start();
  const ownerReferences = [
    { apiVersion: "batch/v1", kind: "Job", name: "report-29500000", uid: "1", controller: true },
  ];
  await t.createPod("web", { restartPolicy: "Never" }, { ownerReferences });
  await t.untilPhase("web", "Failed");
  expect(await search(t, { objects: ["Job/report-29500000"] })).toEqual(["boom", "exit 1"]);
  expect(await search(t, { namespaceUid: "recreated" })).toEqual([]);
  await t.kubelet.stop();
  await t.api.call("DELETE", podPath, { gracePeriodSeconds: 0 });
  await t.restart();
  await t.eventually(hasNoContainers(t));
  expect(await search(t, { objects: ["CronJob/report"] })).toEqual(["boom", "exit 1"]);
  expect(await search(t, { namespaceUid: "recreated" })).toEqual([]);
});

test("a pod whose sandbox has no readable origin is found under its own name", async () => {
  await using t = await start({}, { sandboxAnnotations: () => ({ "kubun.dev/pod-origin": "{" }) });
  const ownerReferences = [{ apiVersion: "batch/v1", kind: "Job", name: "report", uid: "1", controller: true }];
  await t.createPod("web", { restartPolicy: "Never" }, { ownerReferences });
  await t.untilPhase("web", "Failed");
  expect(await search(t, { objects: ["Pod/web"] })).toEqual(["boom", "exit 1"]);
});

test("a namespace that was created while the clock was ahead keeps its logs", async () => {
  const namespace = { metadata: { uid: "early", resourceVersion: "1", creationTimestamp: "2999-01-01T00:00:00Z" } };
  const namespaces = { get: () => namespace, subscribe: () => () => undefined };
  await using t = await start({ namespaces } as unknown as LogHistoryOptions);
  await runAndDelete(t);
  expect(await search(t, { namespaceUid: "early" })).toEqual(["boom", "exit 1"]);
});

test("an archive that hangs delays neither restarts nor the pod's deletion", async () => {
  await using t = await startKubelet({
    simulation,
    extensions: [{ beforeContainerRemoval: () => new Promise(() => undefined) }],
  });
  await t.createPod("web", {});
  await t.until("web", hasRestarted(3));
  await t.api.call("DELETE", podPath);
  expect(await t.until("web", (pod) => pod === undefined, { seconds: 5 })).toBeUndefined();
});

async function runAndDelete(t: TestKubelet): Promise<void> {
  await t.createPod("web", { restartPolicy: "Never" });
  await t.untilPhase("web", "Failed");
  await t.api.call("DELETE", podPath);
  await t.eventually(hasNoContainers(t));
}

test("an archive that cannot be written is a problem and a gap", async () => {
  const file = join(testDirectory(), "file");
  writeFileSync(file, "");
  await using t = await start({ directory: join(file, "archive") });
  await runAndDelete(t);
  expect(t.kubelet.problems()).toMatchObject([{ detail: expect.stringContaining("failed to archive container logs") }]);
  expect(await search(t)).toEqual(["Pod/web: the node failed to archive them"]);
});

test("without retention, nothing is written, and a search says so", async () => {
  const directory = testDirectory();
  await using t = await start({ directory, retentionMs: 0 });
  await runAndDelete(t);
  expect(await search(t)).toEqual(["*: log retention is off (--log-retention 0)"]);
  expect(readdirSync(directory)).toEqual([]);
});

test("searches that hang are killed, and a third search in a namespace gets its turn or is refused", async () => {
  await using t = await start({ searchCommand: ["sleep", "600"] });
  const results = Promise.all([search(t), search(t), search(t)]);
  await t.eventually(() => t.world.advance(500).then(() => Bun.peek.status(results) !== "pending"));
  expect((await results).flat()).toEqual(Array(3).fill(expect.stringMatching(/no progress|busy/)));
});
