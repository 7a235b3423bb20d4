/**
 * Real containers write to CSI volumes while their node is partitioned or dead. No volume may ever have two writers.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createClientFromKubeconfig } from "#api/client/index.ts";
import type { Problem } from "#api/problems/index.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { bindMountPrivate, mountPointsBelow, unmount } from "#lib/linux/io.ts";
import { destroyEmbeddedRuntime } from "#node/runtime/io.ts";
import { driverName, startFakeAttacher, TestCsiDriver } from "../support/csi-driver.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const waitMs = 180_000;

interface Workload {
  readonly kind: "Deployment" | "StatefulSet" | "Job";
  readonly name: string;
  readonly spec?: object;
  readonly accessMode?: string;
  readonly fsType?: string;
  readonly hasFence?: true;
}

const waiting: readonly Workload[] = [
  { kind: "Deployment", name: "recreate", spec: { strategy: { type: "Recreate" } } },
  { kind: "Deployment", name: "rolling" },
  { kind: "Deployment", name: "once-pod", accessMode: "ReadWriteOncePod" },
  { kind: "StatefulSet", name: "stateful" },
  { kind: "Job", name: "job" },
  { kind: "Deployment", name: "fenced-disk", hasFence: true, fsType: "ext4" },
];
const fenced: Workload = { kind: "Deployment", name: "fenced", hasFence: true };

/** The pod prefers m2, and appends the name of its node to a file on its volume. */
function objectsOf({ kind, name, spec, accessMode = "ReadWriteOnce", fsType, hasFence }: Workload): readonly object[] {
  const size = { storage: "1Mi" };
  const accessModes = [accessMode];
  const preference = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: ["m2"] }] };
  const container = {
    name: "writer",
    image: busyboxImage,
    command: ["sh", "-c", "while echo $NODE >> /data/writers; do sleep 0.5; done"],
    env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
    volumeMounts: [{ name: "data", mountPath: "/data" }],
  };
  const template = {
    metadata: { labels: { app: name }, annotations: hasFence && { "kubun.dev/fence-after": "10s" } },
    spec: {
      restartPolicy: kind === "Job" ? "OnFailure" : "Always",
      terminationGracePeriodSeconds: 1,
      affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } },
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: name } }],
      containers: [container],
    },
  };
  const metadata = { name };
  const csi = { driver: driverName, volumeHandle: name, fsType };
  const claim = { accessModes, resources: { requests: size }, storageClassName: "", volumeName: name };
  return [
    { apiVersion: "v1", kind: "PersistentVolume", metadata, spec: { accessModes, capacity: size, csi } },
    { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec: claim },
    kind === "Job"
      ? { apiVersion: "batch/v1", kind, metadata, spec: { template } }
      : {
          apiVersion: "apps/v1",
          kind,
          metadata,
          spec: { selector: { matchLabels: { app: name } }, template, ...spec },
        },
  ];
}

describe.skipIf(cannotRun(skipReason)).each([false, true])("a driver with attachRequired: %p", (attachRequired) => {
  const disks = testDirectory();
  const stack = new AsyncDisposableStack();
  const drivers = [new TestCsiDriver(), new TestCsiDriver()] as const;
  let segment: NetworkSegment;
  let server: Cluster;
  let worker: Cluster;

  /** Returns the nodes that have written to the volume, in order. Two writers at once would alternate. */
  function writersOf({ name }: Workload): string {
    const file = join(disks, name, "writers");
    const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n").filter(Boolean) : [];
    return lines.filter((line, index) => line !== lines[index - 1]).join();
  }
  const areWrittenBy = (nodes: string, workloads: readonly Workload[]) =>
    eventually(`${nodes} write`, async () => workloads.every((each) => writersOf(each).includes(nodes)), waitMs, 100);
  async function problems(): Promise<readonly Problem[]> {
    const { stdout } = await server.cli(["status", "-o", "json"]);
    const causes: readonly (Problem & { consequences?: Problem[] })[] = JSON.parse(stdout).problems;
    return causes.flatMap((cause) => [cause, ...(cause.consequences ?? [])]);
  }
  const carryOut = async ({ command }: Problem) =>
    expect(await server.cli(command!.split(" ").slice(1))).toMatchObject({ code: 0 });

  async function serveDriver(driver: TestCsiDriver, node: Cluster): Promise<void> {
    driver.onCall = {
      publish: async ({ volumeId, targetPath }) => {
        for (const path of [join(disks, volumeId), targetPath]) mkdirSync(path, { recursive: true });
        if ((await mountPointsBelow(targetPath)).length === 0) bindMountPrivate(join(disks, volumeId), targetPath);
      },
      unpublish: ({ targetPath }) => unmount(targetPath),
    };
    stack.defer(await driver.listen(join(node.dataDirectory, "kubelet/plugins_registry/disks.sock")));
  }

  /** Kills the agent and the containers. The worker keeps its records, including its offline cache. */
  async function powerOffWorker(): Promise<void> {
    await worker.crash();
    await destroyEmbeddedRuntime(join(worker.dataDirectory, "runtime"));
  }

  beforeAll(async () => {
    segment = stack.use(new NetworkSegment(2));
    const nodes = segment.machines.map(({ name, inside }) =>
      stack.use(new Cluster(["--node-name", name, "--log-level", "warn"], { bind: "0.0.0.0", wrap: inside })),
    );
    server = nodes[0]!;
    worker = nodes[1]!;
    await server.start();
    await importBusybox(server);
    const { stdout: token } = await server.cli(["token", "create", "--role", "worker"]);
    await worker.join(segment.machines[0]!.address, token.trim());
    await serveDriver(drivers[0], server);
    await serveDriver(drivers[1], worker);
    const kubeconfig = join(disks, "kubeconfig");
    await Bun.write(
      kubeconfig,
      readFileSync(server.kubeconfig, "utf8").replace("127.0.0.1", segment.machines[0]!.address),
    );
    stack.defer(startFakeAttacher(await createClientFromKubeconfig(kubeconfig, { userAgent: "attacher" })));
    await server.must(["wait", "--for=condition=Ready", "--timeout=120s", "node/m1", "node/m2"]);
    await server.must(["cordon", "m1"]);
    const driver = {
      apiVersion: "storage.k8s.io/v1",
      kind: "CSIDriver",
      metadata: { name: driverName },
      spec: { attachRequired },
    };
    const items = [driver, ...[...waiting, fenced].flatMap(objectsOf)];
    await server.must(["apply", "--validate=false", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
    await areWrittenBy("m2", [...waiting, fenced]);
    await server.must(["uncordon", "m1"]);
  }, 2 * waitMs);

  afterAll(() => stack.disposeAsync(), waitMs);

  test(
    "a fence-after pod's volume fails over from a partitioned node, while other workloads wait",
    async () => {
      const cutMs = performance.now();
      segment.machines[1]!.setConnected(false);
      await areWrittenBy("m2,m1", [fenced]);
      console.log(`failover with a fence of 10 s: ${Math.round(performance.now() - cutMs)} ms`);
      await eventually("m2 has unmounted the volume", async () =>
        drivers[1].requests("unpublish").some(({ volumeId }) => volumeId === fenced.name),
      );
      const expected = waiting.map(
        ({ name, fsType }) => `${fsType ? "VolumeNotFenceable" : "WorkloadWaitsForNode"} ${name}`,
      );
      const listed = async () =>
        (await problems())
          .filter(({ command }) => command?.includes("out-of-service"))
          .map(({ code, object }) => `${code} ${object.name}`);
      const hasMoved = () => waiting.some((each) => writersOf(each) !== "m2");
      await eventually(
        "status lists the workloads",
        async () => hasMoved() || (await listed()).length >= waiting.length,
        waitMs,
        500,
      );
      expect(waiting.map(writersOf)).toEqual(waiting.map(() => "m2"));
      expect((await listed()).toSorted()).toEqual(expected.toSorted());

      // Check that the old pods kept writing during the partition.
      const sizeOf = () => Bun.file(join(disks, "rolling", "writers")).size;
      const before = sizeOf();
      await eventually("the old pod writes", async () => sizeOf() > before);
    },
    2 * waitMs,
  );

  test(
    "the command suggested by agent status fails over a powered-off node's workloads, and the node can return",
    async () => {
      await powerOffWorker();
      const releasedMs = performance.now();
      await carryOut((await problems()).find(({ code }) => code === "WorkloadWaitsForNode")!);
      await areWrittenBy("m2,m1", waiting);
      console.log(`failover after the release: ${Math.round(performance.now() - releasedMs)} ms`);

      segment.machines[1]!.setConnected(true);
      await worker.join();
      const isReminder = ({ code }: Problem) => code === "NodeOutOfService";
      await carryOut(await eventually("the reminder", async () => (await problems()).find(isReminder), waitMs, 500));
      await eventually("m2 has unmounted all volumes", async () => drivers[1].published.size === 0, waitMs, 200);
      expect([...waiting, fenced].map(writersOf)).toEqual([...waiting, fenced].map(() => "m2,m1"));
      expect((await problems()).filter(({ command }) => command?.includes("out-of-service"))).toEqual([]);
    },
    3 * waitMs,
  );
});
