/** One local volume cannot take the space of the others, and deleted claims give theirs up when it is needed. */
import { describe, expect, spyOn, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeDriver, localVolumeInventories, volumeNodeAffinityFor } from "#api/index.ts";
import { DiskShortageError, sleep } from "#lib/base/index.ts";
import { localPathOf, siblingPath, type VolumeMetadata } from "#node/kubelet/storage/local-directories.ts";
import type { LocalVolumes } from "#node/kubelet/storage/local-volumes.ts";
import { nodeName, startKubelet } from "./harness.ts";

const { persistentVolumes, persistentVolumeClaims } = resourceReferences;
const mebibyte = 2 ** 20;
const pathOf = (name: string): string => localPathOf("/var/lib/kubelet", "localVolumes", name);

/** The node's disk has 1000 MiB of room, and so has its pool. Its pods ignore SIGTERM. */
async function startNode() {
  const started: LocalVolumes[] = [];
  const t = await startKubelet({
    simulation: { script: () => ({ stopDelayMs: Infinity }) },
    extensions: [{ start: ({ localVolumes }) => void started.push(localVolumes) }],
  });
  const { host, client } = t;
  // No controller establishes the kind here.
  const { customResourceDefinitions } = resourceReferences;
  const kind = await client.get(customResourceDefinitions, { name: "localvolumeinventories.kubun.dev" });
  const status = {
    ...kind.status,
    acceptedNames: kind.spec.names,
    conditions: [{ type: "Established", status: "True" }],
  };
  await client.update(customResourceDefinitions, { ...kind, status }, { subresource: "status" });
  await t.eventually(() => client.list(localVolumeInventories).then(Boolean, () => false));
  host.disk.roomBytes = 1000 * mebibyte;
  host.pool.roomBytes = (1000 + 640) * mebibyte;
  const sizes = new Map<string, number>();
  const grow = (path: string, bytes: number): void => {
    sizes.set(path, (sizes.get(path) ?? 0) + bytes);
    host.setDiskUsage(path, { bytes: sizes.get(path)!, inodes: 1 });
    (path.includes("/pool/") ? host.pool : host.disk).roomBytes -= bytes;
  };
  const { removeLocal } = host.storage;
  host.storage.removeLocal = (path) => removeLocal(path).then(() => grow(path, -(sizes.get(path) ?? 0)));

  const runPod = (name: string, claimName = name, readOnly = false) =>
    t.createPod(name, { volumes: [{ name: "v", persistentVolumeClaim: { claimName, readOnly } }] });
  const isRunning = async (name: string): Promise<boolean> => {
    const { uid } = (await t.pod(name))!.metadata;
    const sandbox = (await t.runtime.listSandboxes()).find(({ podUid }) => podUid === uid);
    return (await t.runtime.listContainers()).some(
      (each) => each.sandboxId === sandbox?.id && each.state === "running",
    );
  };
  return Object.assign(t, {
    runPod,
    isRunning,
    volumes: () => started.at(-1)!,
    write: (name: string, mebibytes: number) => grow(pathOf(name), mebibytes * mebibyte),
    /** Writes each 10 ms for as long as the pod runs, but at most `mebibytesMax`. */
    async keepWriting(name: string, mebibytes: number, mebibytesMax = 2000): Promise<void> {
      for (let written = 0; written < mebibytesMax && (await isRunning(name)); written += mebibytes) {
        grow(pathOf(name), mebibytes * mebibyte);
        await t.world.advance(10);
      }
    },
    /** The claim, its volume, its directory and its pod all have this name. */
    async deploy(name: string, storage: string): Promise<void> {
      const accessModes = ["ReadWriteOnce" as const];
      const key = { namespace: "default", name };
      const spec = { accessModes, volumeName: name, resources: { requests: { storage } } };
      const claim = await client.create(persistentVolumeClaims, { metadata: key, spec });
      await client.create(persistentVolumes, {
        metadata: { name },
        spec: {
          accessModes,
          capacity: { storage },
          claimRef: { ...key, uid: claim.metadata.uid },
          csi: { driver: localVolumeDriver, volumeHandle: name },
          nodeAffinity: volumeNodeAffinityFor(nodeName),
        },
      });
      await client.update(persistentVolumeClaims, { ...claim, status: { phase: "Bound" } }, { subresource: "status" });
      await runPod(name);
      await t.untilPhase(name, "Running");
    },
    delayMeasuring(name: string, ms: number): void {
      const diskUsage = host.diskUsage.bind(host);
      host.diskUsage = (path, options) =>
        sleep(t.world.clock, path === pathOf(name) ? ms : 0).then(() => diskUsage(path, options));
    },
    leave(name: string, mebibytes: number, label: VolumeMetadata): void {
      host.put(`${pathOf(name)}/rows`, "");
      host.put(siblingPath(pathOf(name), "label"), JSON.stringify({ claim: `other/${name}`, ...label }));
      grow(pathOf(name), mebibytes * mebibyte);
    },
    left: (...names: readonly string[]) => names.filter((name) => host.files.has(`${pathOf(name)}/rows`)),
    overClaim: () => t.kubelet.problems().filter(({ code }) => code === "VolumeOverClaim"),
  });
}

const deletedOn = (day: number): VolumeMetadata => ({ deletedAt: `2025-12-${day}T00:00:00Z` });

describe("a volume that is over its claim", () => {
  test.each(["logs", "replicated.logs"])(
    "(%s) works while there is room, and is stopped before none is left",
    async (logs) => {
      await using t = await startNode();
      const db = logs.replace("logs", "db");
      await t.deploy(logs, "10Mi");
      await t.deploy(db, "1Gi");
      t.write(db, 100);
      await t.keepWriting(logs, 10, 300);
      await t.world.advance(60_000);
      expect([await t.isRunning(logs), t.overClaim()]).toEqual([true, []]);

      await t.keepWriting(logs, 10);
      expect(Math.min(t.host.disk.roomBytes, t.host.pool.roomBytes - 640 * mebibyte)).toBeGreaterThan(0);
      expect((await t.untilPhase(logs, "Failed")).status?.message).toContain(`claim default/${logs} asks for 10.5 MB`);
      await t.world.advance(60_000);
      expect(await t.isRunning(db)).toBe(true);
      expect(t.kubelet.problems()).toEqual([
        {
          code: "VolumeOverClaim",
          detail: expect.stringContaining(`claim default/${logs} asks`) as string,
          remedy: expect.stringContaining(`agent patch pvc ${logs} -n default -p '{"spec":`) as string,
        },
      ]);
    },
  );

  test.each(["logs", "replicated.logs"])(
    "(%s) is stopped and named after taking all room in one call",
    async (logs) => {
      await using t = await startNode();
      await t.deploy(logs, "10Mi");
      await t.world.advance(60_000);
      t.write(logs, 1000);
      await t.world.advance(6_000);
      expect([await t.isRunning(logs), t.overClaim().length]).toEqual([false, 1]);
    },
  );

  test("is stopped only if it is the furthest over among those that grow", async () => {
    await using t = await startNode();
    for (const name of ["idle", "slightly", "far"]) await t.deploy(name, "10Mi");
    t.write("idle", 600);
    await t.world.advance(15 * 60_000);
    t.write("slightly", 20);
    await t.keepWriting("far", 0.25);
    await t.world.advance(60_000);
    expect(await Promise.all(["idle", "slightly", "far"].map(t.isRunning))).toEqual([true, true, false]);
    await t.keepWriting("slightly", 0.25, 100);
    expect(await Promise.all(["idle", "slightly"].map(t.isRunning))).toEqual([true, false]);
  });

  test("is the one that is stopped, even if it takes long to measure", async () => {
    await using t = await startNode();
    for (const name of ["small", "logs"]) await t.deploy(name, "10Mi");
    t.delayMeasuring("logs", 3_000);
    await t.world.advance(10_000);
    t.write("small", 15);
    await t.keepWriting("logs", 1, 1000);
    expect(await Promise.all(["small", "logs"].map(t.isRunning))).toEqual([true, false]);
    expect(t.host.disk.roomBytes).toBeGreaterThan(0);
  });

  test("is stopped before deleted files go, even if it takes long to measure", async () => {
    await using t = await startNode();
    t.leave("gone", 500, deletedOn(28));
    await t.deploy("logs", "10Mi");
    t.delayMeasuring("logs", 60_000);
    await t.world.advance(20_000);
    t.write("logs", 490);
    await t.world.advance(30_000);
    expect(t.left("gone")).toEqual(["gone"]);
    await t.untilPhase("logs", "Failed");
  });

  test.each([400, 700, 740])(
    "keeps its %d MiB while something else takes the room, such as a backup's copy",
    async (size) => {
      await using t = await startNode();
      await t.deploy("db", "10Mi");
      await t.keepWriting("db", 2, size);
      await t.world.advance(500);
      while (t.host.disk.roomBytes > 0) {
        t.write("copy", 2);
        t.write("db", 0.01);
        await t.world.advance(10);
      }
      expect(await t.isRunning("db")).toBe(true);
    },
  );

  test.each(["there is room", "its claim is larger"])("gets no writer, even after a restart, until %s", async (end) => {
    await using t = await startNode();
    await t.deploy("logs", "10Mi");
    await t.keepWriting("logs", 10);
    await t.untilPhase("logs", "Failed");
    await t.restart();
    await t.runPod("reader", "logs", true);
    await t.untilPhase("reader", "Running");
    await t.runPod("next", "logs");
    await t.world.advance(5 * 60_000);
    expect(await t.isRunning("next")).toBe(false);
    expect((await t.events("next")).join()).toContain("to enlarge the claim, run: agent patch pvc logs");

    if (end === "there is room") t.host.disk.roomBytes = 1000 * mebibyte;
    else {
      const [, patch] = /-p '(.*)'/.exec(t.overClaim()[0]!.remedy!)!;
      const { requests } = (JSON.parse(patch!) as { spec: { resources: { requests: { storage: string } } } }).spec
        .resources;
      // As the expand controller does.
      const volume = await t.client.get(persistentVolumes, { name: "logs" });
      await t.client.update(persistentVolumes, { ...volume, spec: { ...volume.spec, capacity: requests } });
      const claim = await t.client.get(persistentVolumeClaims, { namespace: "default", name: "logs" });
      const status = { ...claim.status, allocatedResources: requests };
      await t.client.update(persistentVolumeClaims, { ...claim, status }, { subresource: "status" });
    }
    await t.until("next", (pod) => pod?.status?.phase === "Running", { seconds: 10 });
    expect(t.overClaim()).toEqual([]);
  });

  test.each([10, 0.25])("that writes %d MiB at a time costs no deleted claim its files", async (mebibytes) => {
    await using t = await startNode();
    t.leave("gone", 500, deletedOn(28));
    await t.deploy("logs", "10Mi");
    await t.world.advance(10_000);
    await t.keepWriting("logs", mebibytes);
    await t.world.advance(60_000);
    expect([await t.isRunning("logs"), t.left("gone")]).toEqual([false, ["gone"]]);
  });
});

describe("the files of deleted claims", () => {
  test.each([
    ["logs", "pool"],
    ["replicated.logs", "disk"],
  ] as const)("outlast the writer of %s that takes the room of the %s", async (logs, other) => {
    await using t = await startNode();
    const gone = ["gone", "replicated.gone"];
    for (const name of gone) t.leave(name, 1, deletedOn(28));
    for (const name of [logs, "replicated.db"]) await t.deploy(name, "10Mi");
    await t.world.advance(10_000);
    for (let rounds = 0; rounds < 200 && (await t.isRunning(logs)); rounds++) {
      t.write(logs, 1);
      t.host[other].roomBytes -= 10 * mebibyte;
      await t.world.advance(10);
    }
    await t.untilPhase(logs, "Failed");
    await t.runPod("next", logs);
    await t.world.advance(60_000);
    expect([await t.isRunning("next"), t.left(...gone)]).toEqual([false, gone]);
  });

  test("outlast a growth of the pool, which only looks like a fast writer", async () => {
    await using t = await startNode();
    const image = { sizeBytes: 2 ** 31, backedBytes: 2 ** 31 };
    let usedBytes = 0;
    t.host.storage.poolState = () => ({
      ...t.host.pool,
      freeBytes: image.sizeBytes - usedBytes,
      image: { ...image, diskRoomBytes: t.host.disk.roomBytes },
    });
    t.host.storage.resizePool = async (_, size) => {
      t.host.disk.roomBytes -= size.backedBytes - image.backedBytes;
      Object.assign(image, size);
    };
    t.leave("gone", 100, deletedOn(28));
    await t.deploy("replicated.db", "10Gi");
    usedBytes = 1200 * mebibyte;
    await t.world.advance(60_000);
    expect([image.backedBytes > 2 ** 31, t.left("gone")]).toEqual([true, ["gone"]]);
  });

  test.each(["", "replicated."])("are freed oldest first, as far as a claim %sdb needs the room", async (prefix) => {
    await using t = await startNode();
    const names = ["a-newer", "b-older", "c-aside"].map((name) => prefix + name);
    t.leave(names[0]!, 300, deletedOn(30));
    t.leave(names[1]!, 300, deletedOn(28));
    t.leave(names[2]!, 300, { setAsideFrom: "pv" });
    await t.deploy(`${prefix}db`, "10Gi");
    await t.world.advance(60_000);
    expect(t.left(...names)).toEqual(names);
    await t.keepWriting(`${prefix}db`, 0.25, 200);
    expect(t.left(...names)).toEqual([names[0]!, names[2]!]);
    expect((await t.events(nodeName)).filter((each) => each.startsWith("DeletedFilesFreed"))).toEqual([
      expect.stringContaining(
        `claim other/${names[1]}, deleted at 2025-12-28T00:00:00Z (directory ${names[1]})`,
      ) as string,
    ]);
    await t.keepWriting(`${prefix}db`, 10, 1000);
    expect([t.left(...names), await t.isRunning(`${prefix}db`)]).toEqual([[names[2]!], true]);
  });

  test("are freed for a restore, unless it would fail anyway", async () => {
    await using t = await startNode();
    t.leave("older", 300, deletedOn(28));
    t.leave("newer", 300, deletedOn(30));
    spyOn(t.host.storage, "beginFill").mockImplementation(async ({ sizeBytes }) => {
      if (sizeBytes > t.host.disk.roomBytes) throw new DiskShortageError("full", sizeBytes - t.host.disk.roomBytes);
      return "/partial";
    });
    const restore = (mebibytes: number) => {
      const request = { inner: "volume", capacityBytes: 0, sizeBytes: mebibytes * mebibyte, write: async () => {} };
      return t.volumes().fill("restored", request, new AbortController().signal);
    };
    expect(await t.volumes().deletedBytesOn("/var/lib/backups")).toBe(600 * mebibyte);
    await expect(restore(1100)).rejects.toThrow("full");
    expect(t.left("older", "newer")).toEqual(["older", "newer"]);
    await restore(600);
    expect(t.left("older", "newer")).toEqual(["newer"]);
  });

  test("are freed before a pod is evicted for lack of inodes", async () => {
    await using t = await startNode();
    t.leave("gone", 1, deletedOn(28));
    await t.deploy("db", "1Gi");
    t.host.storage.awaitFreedSpace = async () => t.runtime.setAvailable("nodefs.inodesFree", 0.5);
    t.runtime.setAvailable("nodefs.inodesFree", 0.01);
    await t.world.advance(60_000);
    expect([t.left("gone"), await t.isRunning("db")]).toEqual([[], true]);
  });

  test.each([
    ["volumes", "the node's disk", ["gone"]],
    ["volumes", "the pool", ["gone"]],
    ["volumes", "the volumes' disk", ["replicated.gone"]],
    ["pool", "the node's disk", ["replicated.gone"]],
    ["pool", "the pool", ["gone"]],
  ])("stay on another disk of the same size: one for %s, while %s is full", async (mounted, full, left) => {
    await using t = await startNode();
    t.host.storage.diskRoom = (path) => ({
      ...t.host.disk,
      fileSystem: path.startsWith(`/var/lib/kubelet/${mounted}`) ? "second" : "first",
    });
    await t.deploy("replicated.db", "1Gi");
    for (const name of ["gone", "replicated.gone"]) t.leave(name, 1, deletedOn(28));
    if (full === "the node's disk") t.runtime.setAvailable("nodefs.inodesFree", 0.01);
    else (full === "the pool" ? t.host.pool : t.host.disk).roomBytes = -1000 * mebibyte;
    await t.world.advance(60_000);
    expect(t.left("gone", "replicated.gone")).toEqual(left);
  });
});

test("the inventory names the damaged files of a replicated volume", async () => {
  await using t = await startNode();
  await t.deploy("replicated.db", "1Gi");
  const rows = `${pathOf("replicated.db")}/rows`;
  t.host.put(rows, "1");
  t.host.damageFile(rows);
  await t.kubelet.checkPool(5_000);
  await t.eventually(async () => {
    const { spec } = await t.client.get(localVolumeInventories, { name: nodeName });
    return spec.directories[0]?.damage === '"rows"';
  });
});
