import { describe, expect, spyOn, test } from "bun:test";
import type { Pod } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createInMemoryKubeletHost } from "../memory-host.ts";
import { siblingPath } from "./local-directories.ts";
import { PoolFullError, VolumePool } from "./volume-pool.ts";

const gibibyte = 2 ** 30;
const hourMs = 3_600_000;

function setUp(host = createInMemoryKubeletHost(), world = createFakeWorld()) {
  /** By the volume's path. */
  const users = new Map<string, Pod>();
  const usersOf = (path: string) =>
    [users.get(path) ?? []].flat().map((pod) => ({ pod, claim: undefined, readOnly: false }));
  const pool = new VolumePool({ world, host, directory: "/kubelet", usersOf });
  const addVolume = (name: string, capacityBytes = gibibyte): string => {
    const path = `/kubelet/pool/volumes/replicated.${name}`;
    host.put(`${path}/rows`, "1");
    host.put(siblingPath(path, "label"), JSON.stringify({ claim: `shop/${name}`, capacityBytes }));
    users.set(path, { metadata: { namespace: "shop", name: `${name}-0` } } as Pod);
    return path;
  };
  return { world, host, pool, users, addVolume, openPool: spyOn(host.storage, "openPool") };
}

/** Puts the pool in an image, on a disk with `roomBytes` beside it. */
function withImage({ host, openPool }: ReturnType<typeof setUp>, roomBytes: number) {
  const disk = { sizeBytes: 2 * gibibyte, backedBytes: 2 * gibibyte, usedBytes: 0, roomBytes };
  openPool.mockResolvedValue(true);
  host.storage.poolState = () => ({
    ...host.pool,
    freeBytes: disk.sizeBytes - disk.usedBytes,
    image: { ...disk, diskRoomBytes: disk.roomBytes },
  });
  host.storage.resizePool = async (_, size) =>
    void Object.assign(disk, size, { roomBytes: disk.roomBytes + disk.backedBytes - size.backedBytes });
  return disk;
}

test("a pool that cannot be mounted at startup is a problem until a retry succeeds", async () => {
  const { world, host, pool, openPool } = setUp();
  host.put(pool.paths.image, "");
  openPool.mockRejectedValue(new Error("the kernel needs the module btrfs"));
  await pool.reopen();
  await world.advance(60_000);
  expect(pool.problems).toEqual([{ code: "VolumePoolNotMounted", detail: "the kernel needs the module btrfs" }]);

  openPool.mockResolvedValue(true);
  await world.advance(15_000);
  expect(pool.problems).toEqual([]);
});

test("a node without replicated volumes opens no pool", async () => {
  const { world, pool, openPool } = setUp();
  await pool.reopen();
  await world.advance(60_000);
  expect(openPool).not.toHaveBeenCalled();
});

describe("a fault", () => {
  test("of a read-only pool names its claims, and ends once the pods are gone", async () => {
    const context = setUp();
    const { world, host, pool, users, addVolume } = context;
    withImage(context, 0);
    const remount = spyOn(host.storage, "remountPool").mockImplementation(async () => {
      host.pool.isReadOnly = false;
    });
    for (const name of ["db", "logs"]) addVolume(name);
    await pool.fit();
    host.pool.isReadOnly = true;
    await world.advance(60_000);
    expect(pool.fault).toBe("the pool of replicated volumes is read-only");
    expect(pool.problems).toEqual([
      {
        code: "VolumePoolReadOnly",
        detail: "/kubelet/pool.img is read-only; it holds shop/db, shop/logs",
        remedy: expect.stringMatching(/run: agent delete pod -n shop db-0 logs-0$/) as string,
      },
    ]);
    await expect(pool.fit()).rejects.toThrow("is read-only");
    expect(remount).not.toHaveBeenCalled();

    remount.mockRejectedValueOnce(new Error("the disk still fails"));
    users.clear();
    await world.advance(1_000);
    expect(pool.fault).toEndWith("the disk still fails");
    await world.advance(15_000);
    expect([pool.fault, pool.problems]).toEqual([undefined, []]);
  });

  test("is reported for writes that keep failing, but not for a passing error", async () => {
    const { world, host, pool } = setUp();
    host.pool.writeErrors = 7;
    await pool.open();
    for (const expected of [undefined, undefined, "VolumePoolFailing"]) {
      host.pool.writeErrors++;
      await world.advance(4_000);
      expect(pool.problems[0]?.code as unknown).toBe(expected);
    }
    await world.advance(60_000);
    expect(pool.fault).toBeUndefined();
  });

  test("is reported for a full btrfs data disk, also after a restart", async () => {
    const { world, host, pool, addVolume } = setUp();
    addVolume("db");
    await pool.reopen();
    host.pool.roomBytes = 0;
    await world.advance(2_000);
    expect(pool.fault).toEndWith("is full");
    expect(pool.problems).toEqual([{ code: "VolumePoolFull", detail: "/kubelet/pool is full; it holds shop/db" }]);
  });
});

describe("damage", () => {
  const copy = "/kubelet/pool/received/shop.m1/replicated.db";

  test("is found by a daily scrub, which restarts neither skip nor repeat", async () => {
    const first = setUp();
    const { world, host } = first;
    const scrubs = spyOn(host.storage, "scrubPool");
    host.put(`${copy}/01/rows`, "1");
    let { pool } = first;
    await pool.open();
    await world.advance(hourMs / 4);
    host.damageFile(`${copy}/01/rows`);
    for (const hours of [3, 10, 7, 10]) {
      pool.stop();
      await world.advance(hours * hourMs);
      ({ pool } = setUp(host, world));
      await pool.reopen();
      await world.advance(60_000);
    }
    expect(scrubs).toHaveBeenCalledTimes(2);
    expect(pool.damaged).toEqual([`${copy}/01`]);
  });

  test("in a volume is found once a read has failed, and is reported until the file is replaced", async () => {
    const { world, host, pool, addVolume } = setUp();
    const path = addVolume("db");
    const rows = `${path}/rows`;
    await pool.open();
    host.damageFile(rows);
    await expect(host.readFile(rows)).rejects.toThrow("EIO");
    await world.advance(2_000);
    expect(pool.damageOf(path)).toBe('"rows"');
    host.put(rows, "2");
    await world.advance(35_000);
    expect(pool.damaged).toEqual([]);
  });

  test("that nothing has read yet fails a check", async () => {
    const { host, pool, addVolume } = setUp();
    expect(await pool.check(5_000)).toBeUndefined();
    const path = addVolume("db");
    await pool.open();
    expect(await pool.check(5_000)).toEqual({ problems: [], isComplete: true });
    host.damageFile(`${path}/rows`);
    host.pool.roomBytes = 0;
    spyOn(host.storage, "scrubPool").mockRejectedValue(new Error("a scrub needs room"));
    expect((await pool.check(5_000))!.problems).toMatchObject([
      { code: "VolumePoolFull" },
      { code: "VolumePoolDamaged", detail: `${path} (claim shop/db): "rows"` },
    ]);
  });

  test("passes to a copy that builds on a damaged one, and ends with a whole new copy", async () => {
    const { host, pool } = setUp();
    host.put(`${copy}/01/rows`, "1");
    host.damageFile(`${copy}/01/rows`);
    await pool.scrub();
    host.put(`${copy}/02/rows`, host.files.get(`${copy}/01/rows`));
    await host.removeTree(`${copy}/01`);
    expect(await pool.findDamaged()).toEqual([`${copy}/02`]);
    host.put(`${copy}/03/rows`, "1");
    await host.removeTree(`${copy}/02`);
    expect(await pool.findDamaged()).toEqual([]);
  });

  test("is found again in a file that was renamed", async () => {
    const { world, host, pool, addVolume } = setUp();
    const path = addVolume("db");
    host.damageFile(`${path}/rows`);
    await pool.scrub();
    host.put(`${path}/old`, host.files.get(`${path}/rows`));
    host.put(`${path}/rows`, undefined);
    await world.advance(70_000);
    expect(pool.damageOf(path)).toBe('"old"');
  });
});

describe("an image", () => {
  test("offers a claim its whole size, but takes only what is used from the disk", async () => {
    const context = setUp();
    const disk = withImage(context, 50 * gibibyte);
    context.addVolume("db", 10 * gibibyte);
    await context.pool.fit();
    expect([disk.sizeBytes, disk.backedBytes]).toEqual([11 * gibibyte, 2 * gibibyte]);
    disk.usedBytes = 10 * gibibyte;
    await context.world.advance(250);
    expect(disk.backedBytes).toBe(11 * gibibyte);
  });

  test("offers no more than its disk has", async () => {
    const context = setUp();
    const disk = withImage(context, 5.2 * gibibyte);
    context.addVolume("db", 1000 * gibibyte);
    await context.pool.fit();
    expect(disk.sizeBytes).toBe(7 * gibibyte);
    disk.roomBytes = 1.2 * gibibyte;
    await context.world.advance(250);
    expect(disk.sizeBytes).toBe(3 * gibibyte);
    await expect(context.pool.reserve(3 * gibibyte)).rejects.toThrow(PoolFullError);
    expect(context.pool.problems).toEqual([]);
  });

  test("is not full while it shrinks", async () => {
    const context = setUp();
    const disk = withImage(context, 5 * gibibyte);
    await context.pool.reserve(3 * gibibyte);
    const resize = spyOn(context.host.storage, "resizePool").mockImplementation(() => {
      disk.usedBytes = 10 * gibibyte;
      return new Promise(() => {});
    });
    await context.world.advance(70_000);
    expect([resize.mock.calls.length, context.pool.fault]).toEqual([1, undefined]);
  });

  test("returns freed space to the disk", async () => {
    const context = setUp();
    const disk = withImage(context, 50 * gibibyte);
    await context.pool.reserve(20 * gibibyte);
    disk.usedBytes = 20 * gibibyte;
    await context.world.advance(120_000);
    expect(disk.backedBytes).toBe(21 * gibibyte);
    disk.usedBytes = 2 ** 20;
    await context.world.advance(70_000);
    expect([disk.sizeBytes, disk.roomBytes]).toEqual([2 * gibibyte, 50 * gibibyte]);
  });
});

test("an image does not shrink while pods fill it, because they could run out of room meanwhile", async () => {
  const context = setUp();
  const { world, pool, addVolume } = context;
  const disk = withImage(context, 100 * gibibyte);
  addVolume("db", 20 * gibibyte);
  await pool.fit();
  disk.backedBytes = 8 * gibibyte;
  for (let step = 0; step < 12; step++) {
    disk.usedBytes += gibibyte / 8;
    await world.advance(10_000);
  }
  expect(disk.backedBytes).toBe(8 * gibibyte);
  await world.advance(65_000);
  expect(disk.backedBytes).toBe(3 * gibibyte);
});
