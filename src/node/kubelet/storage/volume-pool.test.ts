import { expect, spyOn, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createInMemoryKubeletHost } from "../memory-host.ts";
import { VolumePool } from "./volume-pool.ts";

function setUp() {
  const world = createFakeWorld();
  const host = createInMemoryKubeletHost();
  const pool = new VolumePool({ world, host, directory: "/kubelet" });
  return { world, host, pool, openPool: spyOn(host.storage, "openPool") };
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
