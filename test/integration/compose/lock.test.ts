import { expect, test } from "bun:test";
import { ensureNamespace, resourceReferences } from "#api/client/index.ts";
import { leaseLifecycle } from "#apiserver/registry/lifecycle/leases.ts";
import { releaseContextOf } from "#features/compose/api/index.ts";
import { acquireDeploymentLock } from "#features/releases/api/index.ts";
import { cluster, Project, useCluster } from "./project.ts";

const { configMaps, leases } = resourceReferences;
useCluster();

/** Acquires the lock with a clock that only the client's own retries advance. `onRetry` runs before each of them. */
async function acquire(project: Project, machine: string, onRetry: (nowMs: number) => unknown = () => undefined) {
  const handle = project.begin();
  await ensureNamespace(handle);
  let nowMs = 0;
  const after = (ms: number, callback: () => void) => {
    if (ms < 1000) void Promise.resolve(onRetry((nowMs += ms))).then(callback);
    return () => undefined;
  };
  const lock = await acquireDeploymentLock(
    releaseContextOf({ ...handle, clock: { now: () => nowMs, after } }),
    machine,
  );
  const write = (atMs = nowMs) => {
    nowMs = atMs;
    return lock.client.create(configMaps, { metadata: { namespace: project.namespace, generateName: "write-" } });
  };
  return { lock, write, waitedMs: nowMs };
}

test("a second deployment names the lock's holder, and waits for as long as the holder is alive", async () => {
  const project = new Project();
  const first = await acquire(project, "laptop");
  const second = await acquire(project, "ci", (nowMs) =>
    nowMs === 45_000 ? first.lock.release() : nowMs % 10_000 === 0 && first.write(nowMs),
  );
  expect(project.warnings).toEqual([expect.stringMatching(/^waiting for the deployment that \S+ on laptop started/)]);
  expect(second.waitedMs).toBe(45_000);
});

test("a suspended client loses the lock within 30 s, and then neither writes nor releases the new lock", async () => {
  const project = new Project();
  const first = await acquire(project, "laptop");
  const second = await acquire(project, "laptop");
  expect(second.waitedMs).toBeWithin(20_000, 30_000);
  await expect(first.write()).rejects.toThrow("lost its lock");
  await first.lock.release();
  await second.write();
  expect(project.writes.filter((line) => line.includes("configmaps"))).toHaveLength(1);
  await second.lock.release();
  expect((await cluster.client.list(leases, { namespace: project.namespace })).items).toEqual([]);
});

test("the renewal before each write is not one that the server delays", async () => {
  const project = new Project();
  const { write } = await acquire(project, "laptop");
  const renewAt = async (nowMs: number) => {
    await write(nowMs);
    const lease = (await cluster.client.list(leases, { namespace: project.namespace })).items[0]!;
    return { ...lease, metadata: { ...lease.metadata, resourceVersion: "" } };
  };
  const old = await renewAt(1000);
  const next = await renewAt(2000);
  expect(leaseLifecycle.isDeferrable!(next, old)).toBe(false);
});
