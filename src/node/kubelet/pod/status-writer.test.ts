import { expect, test } from "bun:test";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createClient } from "#api/client/index.ts";
import { createStatusWriter } from "./status-writer.ts";

/** A fake API server with one pod. It responds with these status codes in turn, and then with success. */
function setUp(answers: number[] = [], stored: (status: PodStatus) => PodStatus = (status) => status) {
  const world = createFakeWorld();
  let pod: Pod = {
    metadata: { name: "p", namespace: "default", uid: "u", resourceVersion: "1" },
    spec: { containers: [] },
    status: { conditions: [{ type: "example.com/gate", status: "True" }] },
  };
  const writes: PodStatus[] = [];
  const client = createClient({
    userAgent: "test",
    async transport(request) {
      if (request.method === "GET") return Response.json(pod);
      const code = answers.shift() ?? 200;
      const reason = code === 409 ? "Conflict" : code === 404 ? "NotFound" : "InternalError";
      if (code !== 200) return Response.json({ kind: "Status", status: "Failure", code, reason }, { status: code });
      const { status } = (await request.json()) as Pod;
      writes.push(status!);
      pod = {
        ...pod,
        status: stored(status!),
        metadata: { ...pod.metadata, resourceVersion: String(Number(pod.metadata.resourceVersion) + 1) },
      };
      return Response.json(pod);
    },
  });
  const writer = createStatusWriter({ world, client, onWritten: () => undefined });
  return { world, writer, writes, pod: () => pod };
}

const ready = (lastTransitionTime: string, status: "True" | "False" = "True"): PodStatus => ({
  phase: "Running",
  conditions: [{ type: "Ready", status, lastTransitionTime }],
});

test("an unchanged pod status is not rewritten", async () => {
  const { writer, writes, pod } = setUp();
  writer.set(pod(), ready("2026-01-01T00:00:00Z"));
  await writer.written("u");
  writer.set(pod(), ready("2026-01-01T00:00:00Z"));
  await writer.written("u");
  expect(writes).toHaveLength(1);
});

test("rapid status updates are coalesced into the first and the last", async () => {
  const { writer, writes, pod } = setUp();
  for (const phase of ["Pending", "Running", "Succeeded"] as const) writer.set(pod(), { phase });
  await writer.written("u");
  expect(writes.map(({ phase }) => phase)).toEqual(["Pending", "Succeeded"]);
});

test("keeps conditions of other clients, and the transition times of unchanged conditions", async () => {
  const { writer, writes, pod } = setUp();
  const stale = pod();
  writer.set(stale, ready("2026-01-01T00:00:00Z"));
  await writer.written("u");
  // Computed from an old copy, a second later: the same condition with another time.
  writer.set(stale, ready("2026-01-01T00:00:01Z"));
  await writer.written("u");
  expect(writes).toHaveLength(1);
  writer.set(stale, ready("2026-01-01T00:00:02Z", "False"));
  await writer.written("u");
  expect(writes.at(-1)!.conditions).toEqual([
    { type: "Ready", status: "False", lastTransitionTime: "2026-01-01T00:00:02Z" },
    { type: "example.com/gate", status: "True" },
  ]);
});

test("a status update from a stale pod preserves newer resourceClaimStatuses", async () => {
  const { writer, writes, pod } = setUp([409]);
  const stale = structuredClone(pod());
  const resourceClaimStatuses = [{ name: "gpu", resourceClaimName: "p-gpu" }];
  pod().status = { resourceClaimStatuses };
  writer.set(stale, { phase: "Running" });
  await writer.written("u");
  expect(writes).toMatchObject([{ phase: "Running", resourceClaimStatuses }]);
});

test("reads the pod after a conflict, retries after a failure, and stops for a deleted pod", async () => {
  const conflict = setUp([409, 409]);
  conflict.writer.set(conflict.pod(), { phase: "Running" });
  await conflict.writer.written("u");
  expect(conflict.writes).toHaveLength(1);

  const failing = setUp([500, 500]);
  failing.writer.set(failing.pod(), { phase: "Running" });
  for (let second = 0; second < 3; second++) await failing.world.advance(1000);
  await failing.writer.written("u");
  expect(failing.writes).toHaveLength(1);

  const gone = setUp([404]);
  gone.writer.set(gone.pod(), { phase: "Running" });
  await gone.writer.written("u");
  expect(gone.writes).toHaveLength(0);
});

test("ignores server-side normalization of the status, but reverts other clients' changes", async () => {
  const { writer, writes, pod } = setUp([], ({ message: _dropped, ...rest }) => rest);
  const wanted: PodStatus = { phase: "Running", message: "dropped" };
  writer.set(pod(), wanted);
  await writer.written("u");
  writer.set(pod(), wanted);
  await writer.written("u");
  expect(writes).toHaveLength(1);
  const changed = { ...pod(), status: {}, metadata: { ...pod().metadata, resourceVersion: "9" } };
  writer.set(changed, wanted);
  await writer.written("u");
  expect(writes).toHaveLength(2);
});

test("reverts an external change whose watch event precedes the response to an earlier write", async () => {
  const { writer, writes, pod } = setUp();
  const wanted = ready("2026-01-01T00:00:00Z");
  writer.set(pod(), wanted);
  const metadata = { ...pod().metadata, resourceVersion: "3" };
  writer.set({ ...pod(), metadata, status: ready("2026-01-01T00:00:05Z", "False") }, wanted);
  await writer.written("u");
  expect(writes.map(({ conditions }) => conditions![0]!.status)).toEqual(["True", "True"]);
});

test("a status is written after a timeout that is followed by a conflict", async () => {
  const { world, writer, writes, pod } = setUp([504, 409]);
  writer.set(pod(), ready("2026-01-01T00:00:00Z"));
  for (let round = 0; round < 100 && writes.length === 0; round++) {
    await new Promise((resolve) => setImmediate(resolve));
    await world.advance(100);
  }
  expect(writes.map(({ phase }) => phase)).toEqual(["Running"]);
});

const waiting = (reason: string, podIP?: string): PodStatus => ({
  phase: "Pending",
  ...(podIP === undefined ? {} : { podIP }),
  containerStatuses: [
    { name: "main", image: "a", imageID: "", ready: false, restartCount: 0, state: { waiting: { reason } } },
  ],
});

test("a pod that starts quickly is reported with its pod IP, and then as running", async () => {
  const { world, writer, writes, pod } = setUp();
  const created = waiting("ContainerCreating", "10.0.0.2");
  for (const status of [waiting("ContainerCreating"), created, { ...created, message: "more" }, ready("")]) {
    writer.set(pod(), status);
    await world.advance(10);
  }
  expect(writes.map(({ phase, podIP }) => [phase, podIP])).toEqual([
    ["Pending", "10.0.0.2"],
    ["Running", undefined],
  ]);
});

test("a slow pod start is reported after half a second, and an error immediately", async () => {
  const { world, writer, writes, pod } = setUp();
  const reasons = () => writes.map(({ containerStatuses }) => containerStatuses![0]!.state!.waiting!.reason);
  for (let step = 0; step < 6; step++) {
    writer.set(pod(), waiting("ContainerCreating"));
    await world.advance(100);
  }
  expect(reasons()).toEqual(["ContainerCreating"]);
  writer.set(pod(), waiting("ErrImagePull"));
  await world.advance(0);
  expect(reasons()).toEqual(["ContainerCreating", "ErrImagePull"]);
});
