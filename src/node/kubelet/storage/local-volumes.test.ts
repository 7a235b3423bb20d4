import { describe, expect, mock, spyOn, test } from "bun:test";
import { volumeNodeAffinityFor, localVolumeAnnotations, localVolumeDriver } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { untilAborted } from "#lib/base/index.ts";
import { PointInTimeVolumeCopies } from "#features/backup/node/point-in-time-volume-copies.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";
import type { KubeletEvents } from "../events.ts";
import { createInMemoryKubeletHost } from "../memory-host.ts";
import { PodFreezeTracker } from "./freezes.ts";
import { LocalVolumes, type LocalVolumesOptions } from "./local-volumes.ts";
import { PodStorage, type PodStorageOptions, type VolumeConsumer } from "./pod-storage.ts";
import { InconsistentCopyError, type VolumeWriters } from "./storage-host.ts";

const source = { from: { kind: "localVolumes", handle: "data" }, sizeBytes: 0, mayBeMissing: false } as const;
const pod: Pod = { metadata: { namespace: "shop", name: "db", uid: "uid-of-db" }, spec: { containers: [] } };

interface RunningCopy extends PromiseWithResolvers<void> {
  readonly writers: VolumeWriters;
  readonly onFreeze: (isFrozen: boolean) => void;
}

function start(users: readonly VolumeConsumer[] = [], options: Partial<LocalVolumesOptions> = {}) {
  const world = createFakeWorld({ startMs: 0 });
  const host = createInMemoryKubeletHost();
  const running = new Map<string, RunningCopy>();
  host.storage.copyLocal = ({ directories, writers }, { signal, onFreeze }) => {
    const copy = { ...Promise.withResolvers<void>(), writers, onFreeze };
    running.set(directories[0]!.to.split("/").at(-1)!, copy);
    signal.addEventListener("abort", () => copy.reject(new Error("aborted")));
    return copy.promise;
  };
  const reported: string[] = [];
  const events = {
    pod: (_pod, type, reason, message) => void reported.push(`${type} ${reason}: ${message}`),
  } as KubeletEvents;
  const freezes = new PodFreezeTracker(world.clock);
  const inventory = { publish: mock(async () => {}), refresh: async () => {} };
  const volumes = new LocalVolumes({
    world,
    host,
    events,
    freezes,
    pool: { open: async () => {}, fit: async () => {}, reserve: async () => {} },
    space: { admit: async () => {}, makeRoom: async () => false, deletedBytesOn: async () => 0 },
    nodeName: "n1",
    directory: "/kubelet",
    inventory,
    usersOf: (path) => (path === "/kubelet/volumes/data" ? users : []),
    pendingUsersOf: async () => [],
    untrackedClaims: async () => [],
    reachPeer: undefined,
    paths: {
      resolve: async (path) => ({ path }),
      distrust: async () => {},
      admit: async () => {},
      check: async () => {},
      accept: async () => [],
    },
    ...options,
  });
  const captures = new PointInTimeVolumeCopies({ world, host, directory: "/kubelet", localVolumes: volumes });
  const ask = async (handle: string) => {
    const answer = volumes.copy("localSnapshots", handle, source);
    await Promise.allSettled([answer, world.advance(5_000)]);
    return answer;
  };
  const setUp = (annotations: Record<string, string>, nodeName = "n1", more: object = {}) => {
    const csi = { driver: localVolumeDriver, volumeHandle: "data" };
    const spec = { csi, claimRef: { name: "files" }, nodeAffinity: volumeNodeAffinityFor(nodeName), ...more };
    const persistent = { metadata: liveMeta({ name: "data", annotations }), spec };
    return volumes.setUp({
      pod,
      persistent,
      volume: { name: "v" },
      readOnly: false,
      signal: new AbortController().signal,
    })!;
  };
  return { captures, world, host, volumes, running, reported, freezes, inventory, ask, setUp };
}

const userWith = (annotations: Record<string, string> = {}): VolumeConsumer => ({
  pod,
  claim: { metadata: namespacedMeta({ name: "files", annotations }), spec: {} },
  readOnly: false,
});

test("a missing directory is created for a new volume, but never for a previously used volume", async () => {
  const { host, setUp } = start();
  const used = { [localVolumeAnnotations.used]: "2026-01-01T00:00:00Z" };
  await expect(setUp(used)).rejects.toThrow('the files of volume "data" are missing');
  expect(host.directories.has("/kubelet/volumes/data")).toBe(false);
  await setUp({});
  expect((await setUp(used)).path).toBe("/kubelet/volumes/data");
  expect(JSON.parse(host.files.get("/kubelet/volumes/.data.label")!)).toMatchObject({ claim: "shop/files" });
});

test("a stale directory is not mounted during or after a volume move", async () => {
  const { setUp } = start();
  await setUp({});
  expect((await setUp({ [localVolumeAnnotations.directory]: "data.2" })).path).toBe("/kubelet/volumes/data.2");
  await expect(setUp({}, "n2")).rejects.toThrow("is on node n2");
  await expect(setUp({ [localVolumeAnnotations.moving]: "move" })).rejects.toThrow("is being moved");
});

test("two volume copies run concurrently, and deletion cancels a running or queued copy", async () => {
  const { volumes, running, ask } = start();
  for (const handle of ["a", "b", "c", "d", "a"]) expect(await ask(handle)).toBe(false);
  expect([...running.keys()]).toEqual(["a", "b"]);
  for (const handle of ["c", "b"]) await volumes.remove("localSnapshots", handle);
  running.get("a")!.resolve();
  expect(await ask("a")).toBe(true);
  expect([...running.keys()]).toEqual(["a", "b", "d"]);
});

test("a failed volume copy is retried", async () => {
  const { running, ask } = start();
  await ask("a");
  running.get("a")!.reject(new Error("no space"));
  await expect(ask("a")).rejects.toThrow("no space");
  expect(await ask("a")).toBe(false);
});

test("after an inconsistent volume copy, the pod is not frozen again for ten minutes", async () => {
  const { world, running, ask } = start();
  await ask("a");
  running.get("a")!.reject(new InconsistentCopyError("too many changes"));
  for (let tries = 0; tries < 3; tries++) await expect(ask("a")).rejects.toThrow("too many changes");
  await world.advance(600_000);
  expect(await ask("a")).toBe(false);
});

test("a pod freeze emits an event, is visible to probes, and ends when the copy fails", async () => {
  const { world, running, reported, freezes, ask } = start([
    userWith({ [localVolumeAnnotations.freezeTimeout]: "30s" }),
  ]);
  await ask("a");
  const copy = running.get("a")!;
  expect(copy.writers).toEqual({ podUids: ["uid-of-db"], freezeMsMax: 30_000 });
  const beforeMs = world.clock.monotonicMs();
  copy.onFreeze(true);
  await world.advance(250);
  copy.reject(new Error("killed"));
  await expect(ask("a")).rejects.toThrow("killed");
  expect(reported).toEqual(["Normal Frozen: The pod was frozen for 250 ms, for a copy of the claim files"]);
  const answers = [freezes.wasFrozen("uid-of-db", beforeMs), freezes.wasFrozen("uid-of-db", world.clock.monotonicMs())];
  expect([...answers, freezes.wasFrozen("other", beforeMs)]).toEqual([true, false, false]);
});

/** Copies a volume on a kubelet that learns of the pod only later, and has not set up its volume. */
async function writersAfterRestart(use: object, change: object, get: () => Promise<unknown>): Promise<VolumeWriters> {
  const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "files", ...use } }];
  const containers = [{ name: "main", volumeMounts: [{ name: "v", mountPath: "/data" }] }];
  const synced = Promise.withResolvers<void>();
  const bound: Pod[] = [];
  const storage = new PodStorage({
    client: { get },
    references: { claim: () => undefined },
    pods: () => bound,
    podsSynced: synced.promise,
  } as unknown as PodStorageOptions);
  const { setUp, ask, running } = start([], { pendingUsersOf: (claims) => storage.pendingUsersOf(claims) });
  await setUp({});
  await ask("a");
  bound.push({ ...pod, spec: { containers, volumes }, ...change });
  synced.resolve();
  await ask("a");
  return running.get("a")!.writers;
}

test.each<[string, object, object, string[]]>([
  ["a writer", {}, {}, ["uid-of-db"]],
  ["a reader", { readOnly: true }, {}, []],
  ["a pod of another claim", { claimName: "other" }, {}, []],
  ["a pod of another namespace", {}, { metadata: { ...pod.metadata, namespace: "wiki" } }, []],
  [
    "a pod that does not mount it",
    {},
    { spec: { containers: [], volumes: [{ name: "v", persistentVolumeClaim: { claimName: "files" } }] } },
    [],
  ],
  ["a pod that has ended", {}, { status: { phase: "Succeeded" } }, []],
])("a copy just after a kubelet restart freezes only the writers: %s", async (_, use, change, podUids) => {
  const get = async () => userWith({ [localVolumeAnnotations.freezeTimeout]: "30s" }).claim;
  const freezeMsMax = podUids.length > 0 ? 30_000 : 10_000;
  expect(await writersAfterRestart(use, change, get)).toEqual({ podUids, freezeMsMax });
});

test("a copy just after a kubelet restart uses the default timeout if the claim cannot be read", async () => {
  const writers = await writersAfterRestart({}, {}, () => Promise.reject(new Error("unavailable")));
  expect(writers).toEqual({ podUids: ["uid-of-db"], freezeMsMax: 10_000 });
});

test.each(["soon", "0", "11m"])("the freeze timeout %p is rejected", async (text) => {
  await expect(start([userWith({ [localVolumeAnnotations.freezeTimeout]: text })]).ask("a")).rejects.toThrow(
    "at most 10m",
  );
});

test("a directory is not deleted while a pod uses it or a copy reads it", async () => {
  await expect(start([userWith()]).volumes.remove("localVolumes", "data")).rejects.toThrow("shop/db still uses");
  const { volumes, ask } = start();
  await ask("a");
  await expect(volumes.remove("localVolumes", "data")).rejects.toThrow("is still being made");
});

test("an import keeps copies from reading its volume, but does not hold up replication", async () => {
  const { volumes, host } = start();
  host.storage.copyLocal = async () => {};
  const path = volumes.pathOf("localVolumes", "data");
  const { signal } = new AbortController();
  using _lock = volumes.lock({ direction: "import", path, capacityBytes: 0 });
  await volumes.snapshotTogether([{ name: "data", to: "/snapshot" }], signal);
  const copy = { from: path, to: "/copy", sizeBytes: 0, mayBeMissing: false };
  await expect(volumes.copyTogether([copy], [], signal)).rejects.toThrow("an import of the volume is in progress");
});

test("a move into the pool ends before it takes the space of the volumes in use", async () => {
  const pool = {
    open: async () => {},
    fit: async () => {},
    reserve: () => Promise.reject(new Error("the pool is full")),
  };
  const { volumes, host, world } = start([], { pool, reachPeer: async () => ({}) as never });
  host.storage.receiveLocal = (_, signal) => untilAborted(Promise.withResolvers<void>().promise, signal);
  const from = { nodeName: "n2", address: "192.0.2.2", port: 10250, directory: "data" };
  const outcome = volumes.transfers.receive("replicated.data", { from, sizeBytes: 0, pass: 1 }).catch(String);
  await world.advance(60_000);
  expect(await outcome).toContain("the pool is full");
});

test("a volume exists only if its directory has files", async () => {
  const { volumes, host } = start();
  host.put("/kubelet/volumes/data/rows", "");
  expect([await volumes.has("data"), await volumes.has("missing")]).toEqual([true, false]);
});

test("only a volume move's destination node may read the volume, and only for a minute", async () => {
  const { world, volumes } = start([userWith()]);
  expect(await volumes.transfers.allowReader("data", "n2")).toEqual({ isInUse: true });
  expect([
    volumes.transfers.mayRead("data", "n2"),
    volumes.transfers.mayRead("data", "n3"),
    volumes.transfers.mayRead("other", "n2"),
  ]).toEqual([true, false, false]);
  await world.advance(61_000);
  expect(volumes.transfers.mayRead("data", "n2")).toBe(false);
});

test.each(["..", "../pods", "a/b", ".a.partial", ""])("%p is not a valid volume handle", async (handle) => {
  await expect(start().volumes.remove("localVolumes", handle)).rejects.toThrow("is not a valid local volume name");
});

const { signal } = new AbortController();

test("read access to a volume lasts a full minute, regardless of other volume moves", async () => {
  const { world, volumes } = start();
  expect(await volumes.transfers.allowReader("data", "n2")).toEqual({ isInUse: false });
  await world.advance(60_000);
  await volumes.transfers.allowReader("other", "n3");
  expect(volumes.transfers.mayRead("data", "n2")).toBe(true);
});

test("deleting a volume removes only its directory, and publishes the volume inventory", async () => {
  const { host, volumes, inventory } = start();
  const kept = ["/kubelet/snapshots/data/file", "/kubelet/volumes/data.2/file"];
  for (const path of [...kept, "/kubelet/volumes/data/file"]) host.put(path, "");
  await volumes.remove("localVolumes", "data");
  expect([...host.files.keys()]).toEqual(kept);
  expect(inventory.publish).toHaveBeenCalledTimes(1);
});

test("recovery removes only temporary mounts and partial copies, and thaws pods only if it finds any", async () => {
  const { world, host, volumes } = start();
  const removeLeftovers = spyOn(host.storage, "removeLeftovers");
  const unmount = spyOn(host.storage, "removeMountPoint");
  const kept = ["/kubelet/pods/uid/file", "/kubelet/volumes/data/file", "/kubelet/volumes/.data.label"];
  const leftovers = ["/kubelet/volumes/.a.partial", "/kubelet/snapshots/.b.removed"];
  for (const path of [...kept, ...leftovers, "/kubelet/temporary-mounts/data"]) host.put(path, "");
  for (let round = 0; round < 2; round++) {
    volumes.recover();
    await world.settle();
  }
  expect([...host.files.keys()]).toEqual(kept);
  expect(removeLeftovers.mock.calls).toEqual([[leftovers, ["uid"]]]);
  expect(unmount).toHaveBeenCalledTimes(1);
});

test("a failed recovery is logged, and does not block copies", async () => {
  const { world, host, volumes, running, ask } = start();
  const error = new Error("I/O error");
  host.list = () => Promise.reject(error);
  volumes.recover();
  await ask("a");
  expect([...running.keys()]).toEqual(["a"]);
  expect(world.logs).toEqual([
    { level: "warn", message: "failed to remove incomplete volume copies", fields: { error } },
  ]);
});

describe("setting up a volume", () => {
  test("ignores other drivers, rejects block devices, and creates no directory in offline mode", async () => {
    const { setUp } = start([], { isOffline: () => true });
    expect(setUp({}, "n1", { csi: { driver: "other" } })).toBeUndefined();
    await expect(setUp({}, "n1", { volumeMode: "Block" })).rejects.toThrow("cannot have volumeMode Block");
    await expect(setUp({})).rejects.toThrow("are missing on this node");
  });

  test("needs no node affinity, and rewrites the metadata file only after an expansion", async () => {
    const { host, setUp, reported } = start();
    const write = spyOn(host, "writeFile");
    await setUp({}, "");
    const ready = await setUp({});
    expect(ready).toMatchObject({ readOnly: false, appliesFsGroup: true, isInDataDirectory: true });
    const spec = { claimRef: { name: "files" }, capacity: { storage: "2Ki" } };
    await ready.expand!({ metadata: liveMeta(), spec }, { isWithdrawn: false });
    expect(write.mock.calls.map(([, text]) => text)).toEqual(
      [0, 2048].map((bytes) => `{"claim":"shop/files","capacityBytes":${bytes},"volumeUid":"uid-data"}`),
    );
    expect(reported).toEqual([]);
  });

  test("reports once that its size is not enforced, and succeeds without a metadata file", async () => {
    const { host, setUp, reported } = start();
    host.writeFile = () => Promise.reject(new Error("no space"));
    for (const isNew of [true, false]) {
      host.storage.prepareLocal = async () => ({ isNew, unlimited: "no quotas" });
      await setUp({});
    }
    expect(reported).toEqual(['Normal VolumeSizeNotEnforced: The size of volume "data" is not enforced: no quotas']);
  });
});

test("a restore leaves nothing behind if it fails, and never overwrites a directory", async () => {
  const { host, volumes, inventory } = start();
  const fill = (write: (path: string) => Promise<void>) =>
    volumes.fill("data", { write, inner: "volume", capacityBytes: 2, sizeBytes: 1 }, signal);
  const failing = async (path: string) => {
    host.put(`${path}/file`, "");
    throw new Error(`cannot fill ${path}`);
  };
  await expect(fill(failing)).rejects.toThrow("cannot fill /kubelet/volumes/data.partial/volume");
  expect([...host.files, ...host.directories]).toEqual([]);
  await fill(async () => {});
  expect(inventory.publish).toHaveBeenCalledTimes(1);
  await fill(failing);
  expect([...host.files, ...host.directories]).toEqual(["/kubelet/volumes/data"]);
});

test("a restored directory keeps the label that it was created with", async () => {
  const { host, volumes } = start();
  const request = { write: async () => {}, inner: "volume", capacityBytes: 2, sizeBytes: 1 };
  for (const claim of ["shop/db", "shop/other"]) await volumes.fill("data", { ...request, label: { claim } }, signal);
  expect(host.files.get("/kubelet/volumes/.data.label")).toBe('{"claim":"shop/db"}');
});

test("a transferred volume's directory appears only after the final sync pass", async () => {
  const transfer = { from: { nodeName: "n2", address: "192.0.2.2", port: 1, directory: "old" }, sizeBytes: 1, pass: 1 };
  await expect(start().volumes.transfers.receive("data", transfer)).rejects.toThrow(
    "cannot fetch volumes from other nodes",
  );
  const { host, volumes, inventory } = start([], {
    reachPeer: async (from) => ({ from, tls: { ca: "", cert: "", key: "" } }),
  });
  expect([await volumes.transfers.receive("data", transfer), [...host.directories]]).toEqual([true, []]);
  await volumes.transfers.receive("data", { ...transfer, pass: "last" });
  expect([...host.directories]).toEqual(["/kubelet/volumes/data"]);
  expect(inventory.publish).toHaveBeenCalledTimes(2);

  const send = spyOn(host.storage, "sendLocal");
  volumes.transfers.send("data", new Uint8Array(), signal);
  expect(send).toHaveBeenCalledWith("/kubelet/volumes/data", new Uint8Array(), signal);
});

describe("a backup", () => {
  const origins = [{ directory: "data" }, { directory: "site", path: "/srv" }];
  const sources = ["/kubelet/volumes/data", "/srv"];

  test("reads idle directories in place, and always removes its mounts", async () => {
    const { host, captures } = start();
    const unmount = spyOn(host.storage, "removeMountPoint");
    expect(await captures.view(origins, signal)).toBeUndefined();
    const mount = spyOn(host.storage, "mountIdleVolumes").mockResolvedValue("same");
    expect(await captures.view([...origins, { directory: "file", isFile: true }], signal)).toBeUndefined();
    {
      await using view = (await captures.view(origins, signal))!;
      expect(view.paths).toEqual(["/kubelet/temporary-mounts/data/volume", "/kubelet/temporary-mounts/site/volume"]);
      const directories = sources.map((from, index) => ({ from, to: view.paths[index] }));
      expect(mount).toHaveBeenCalledWith({ directories, changedBeforeMs: -10_000 }, signal);
      spyOn(host.storage, "fingerprintOf").mockResolvedValueOnce("same").mockResolvedValueOnce("changed");
      expect([await view.isUnchanged(), await view.isUnchanged()]).toEqual([true, false]);
      expect(unmount).toHaveBeenCalledTimes(1);
    }
    expect(unmount).toHaveBeenCalledTimes(2);
  });

  test("does not wait for snapshots that never finish", async () => {
    const { captures, running, ask } = start();
    for (const handle of ["a", "b", "c", "d", "e"]) await ask(handle);
    void captures.stage(origins, [], signal);
    await ask("a");
    expect([...running.keys()]).toEqual(["a", "b", "volume"]);
  });

  test("replaces a leftover copy, and afterwards removes only its own copies", async () => {
    const { host, captures } = start();
    const paths = ["data", "site"].map((name) => `/kubelet/snapshots/.backup-${name}.partial/volume`);
    for (const path of [...sources, `${paths[0]}/stale`]) host.put(path, "");
    const copy = spyOn(host.storage, "copyLocal").mockImplementation(async () => host.put(paths[1]!, ""));
    {
      await using staged = await captures.stage(origins, [], signal);
      expect([staged.paths, [...host.files.keys()]]).toEqual([paths, [...sources, paths[1]!]]);
    }
    expect([...host.files.keys()]).toEqual(sources);
    expect(copy.mock.calls[0]![0]).toEqual({
      directories: sources.map((from, index) => ({ from, to: paths[index]!, sizeBytes: 0, mayBeMissing: false })),
      writers: { podUids: [], freezeMsMax: 10_000 },
    });
  });

  test("freezes the writers of a host path, but not pods that only read", async () => {
    const reader = { ...userWith(), readOnly: true };
    const { world, captures, running, reported } = start([
      reader,
      { ...reader, pod: { metadata: namespacedMeta({ uid: "other" }), spec: { containers: [] } } },
    ]);
    const writer = {
      metadata: namespacedMeta({ uid: "writer", annotations: { [localVolumeAnnotations.freezeTimeout]: "10m" } }),
      spec: { containers: [] },
    };
    const staged = captures.stage(origins, [pod, writer], signal);
    await world.settle();
    const copy = running.get("volume")!;
    copy.onFreeze(true);
    copy.onFreeze(false);
    copy.resolve();
    await staged;
    expect(copy.writers).toEqual({ podUids: ["writer"], freezeMsMax: 600_000 });
    expect(reported).toEqual(["Normal Frozen: The pod was frozen for 0 ms, for a copy of a volume"]);
  });
});
