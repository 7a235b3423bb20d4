import { expect, test } from "bun:test";
import type { Clock } from "#lib/base/index.ts";
import { EventLoop } from "./event-loop.ts";

/** Time advances only through `work`. Each event loop turn runs the callbacks added in the previous turn. */
function createLoop() {
  let nowMs = 0;
  let callbacks: (() => void)[] = [];
  const clock: Clock = {
    now: () => nowMs,
    monotonicMs: () => nowMs,
    after(_delayMs, callback) {
      callbacks.push(callback);
      return () => {};
    },
  };
  const settle = () => new Promise<void>((resolve) => setImmediate(resolve));
  return {
    clock,
    work: (ms: number) => {
      nowMs += ms;
    },
    async nextTurn() {
      const due = callbacks;
      callbacks = [];
      for (const callback of due) callback();
      await settle();
    },
  };
}

test("concurrent requests start over several event loop turns, in order", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  const begun: number[] = [];
  const request = async (id: number) => {
    await eventLoop.begin("busy");
    begun.push(id);
  };
  const ids = Array.from({ length: 80 }, (_, index) => index);
  const requests = ids.map(request);
  await Promise.resolve();
  const perTurn = [begun.length];
  // This request arrives later, so it must not overtake the waiting ones.
  await loop.nextTurn();
  requests.push(request(80));
  while (begun.length < 81) {
    perTurn.push(begun.length - perTurn.reduce((sum, count) => sum + count, 0));
    await loop.nextTurn();
  }
  await Promise.all(requests);
  expect(begun).toEqual([...ids, 80]);
  expect(Math.max(...perTurn)).toBe(16);
});

test("expensive requests share their event loop turn with few other requests", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  let begun = 0;
  for (let index = 0; index < 40; index++) {
    void Promise.resolve(eventLoop.begin("busy")).then(() => {
      loop.work(15);
      begun++;
    });
  }
  await Promise.resolve();
  for (let turn = 1; turn <= 20; turn++) {
    expect(begun).toBe(2 * turn);
    await loop.nextTurn();
  }
});

test("a full batch of queued requests starts in each event loop turn, even if the turn is slow", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  let begun = 0;
  for (let node = 0; node < 100; node++) void eventLoop.begin(`node-${node}`)?.then(() => begun++);
  loop.work(100);
  await loop.nextTurn();
  expect(begun).toBe(16);
});

test("each user can start one urgent request even when the event loop turn is at capacity", () => {
  const eventLoop = new EventLoop(createLoop().clock);
  for (let count = 0; count < 20; count++) void eventLoop.begin("busy");
  const isWaiting = (username: string) => eventLoop.begin(username, "urgent") !== undefined;
  expect(["node-1", "node-2", "node-1"].map(isWaiting)).toEqual([false, false, true]);
});

test("a turn starts eight light requests in place of a normal one", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  let begun = 0;
  for (let node = 0; node < 500; node++) void eventLoop.begin(`node-${node}`, "light")?.then(() => begun++);
  loop.work(100);
  await loop.nextTurn();
  expect(begun).toBe(128);
});

test("a flood of light requests delays another user by one turn", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  const begun: string[] = [];
  for (let index = 0; index < 5_000; index++) void eventLoop.begin("worker", "light")?.then(() => begun.push("worker"));
  void eventLoop.begin("admin")?.then(() => begun.push("admin"));
  loop.work(100);
  await loop.nextTurn();
  expect([begun.indexOf("admin"), begun.length]).toEqual([1, 9]);
});

test("a request does not wait behind all of another user's requests", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  const begun: string[] = [];
  for (const user of [...Array<string>(80).fill("busy"), "modest"]) {
    void Promise.resolve(eventLoop.begin(user)).then(() => begun.push(user));
  }
  await loop.nextTurn();
  expect(begun.indexOf("modest")).toBe(3);
});

test("concurrent list operations share the first event loop turn, then run one per turn", async () => {
  const loop = createLoop();
  const eventLoop = new EventLoop(loop.clock);
  let objects = 0;
  const list = async () => {
    const pause = eventLoop.pauses();
    for (let index = 0; index < 20; index++) {
      await pause(100_000);
      loop.work(1);
      objects++;
    }
  };
  const lists = Promise.all([list(), list(), list()]);
  const perTurn: number[] = [];
  while (objects < 60) {
    const before = objects;
    await loop.nextTurn();
    perTurn.push(objects - before);
  }
  await lists;
  expect(Math.max(...perTurn)).toBeLessThan(15);
});

test("wakes a few watchers immediately, and batches the next round after a round with many", async () => {
  const { clock, nextTurn, work } = createLoop();
  const loop = new EventLoop(clock);
  let woken = 0;
  const wake = async (count: number): Promise<number> => {
    for (let index = 0; index < count; index++) loop.wakeWatcher(() => void woken++);
    await Promise.resolve();
    return woken;
  };
  expect([await wake(3), await wake(100), await wake(1), await wake(1)]).toEqual([3, 103, 103, 103]);
  work(20);
  await nextTurn();
  expect([woken, await wake(1)]).toEqual([105, 106]);
});
