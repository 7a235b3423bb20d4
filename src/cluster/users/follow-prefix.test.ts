import { expect, spyOn, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { putRecord } from "#test/support/node-records.ts";
import { listAndWatchPrefix } from "./follow-prefix.ts";

async function start() {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const put = (key: string) => putRecord(storage, key, {}).then(() => world.advance(0));
  for (const key of ["/ab", "/a/1"]) await put(key);
  const seen: string[] = [];
  const stop = await listAndWatchPrefix({ world, storage }, "/a/", (events, isList) => {
    if (!isList && events[0]?.kv.key === "/a/bad") throw new Error("bad");
    seen.push(`${isList ? "list" : "watch"}: ${events.map(({ type, kv }) => `${type} ${kv.key}`).join()}`);
  });
  return { world, put, seen, stop, range: spyOn(storage, "range") };
}

test("lists the local replica again after a failure, until it is stopped", async () => {
  const { world, put, seen, stop, range } = await start();
  range.mockImplementationOnce(() => Promise.reject(new Error("closed")));
  for (const key of ["/a/bad", "/a/2"]) await put(key);
  await world.advance(1_000);
  await put("/a/3");
  stop();
  await put("/a/4");
  expect(seen).toEqual(["list: put /a/1", "list: put /a/1,put /a/2,put /a/bad", "watch: put /a/3"]);
  expect(range).toHaveBeenCalledWith({ key: "/a/", rangeEnd: "/a0", serializable: true });
  expect(world.logs[0]).toMatchObject({ message: "restarting a watch of the store", fields: { prefix: "/a/" } });
});

test.each(["resolve", "reject"] as const)("ignores a list that is about to %s when it is stopped", async (end) => {
  const { world, put, seen, stop, range } = await start();
  const list = Promise.withResolvers<object>();
  range.mockReturnValueOnce(list.promise as never);
  await put("/a/bad");
  await world.advance(500);
  stop();
  list[end]({ kvs: [], revision: 1 });
  await world.advance(500);
  expect([seen.length, range.mock.calls.length]).toEqual([1, 1]);
});
