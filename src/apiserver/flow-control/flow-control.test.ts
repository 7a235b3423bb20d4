import { describe, expect, test } from "bun:test";
import type { PriorityLevelConfiguration } from "#api/types/flowcontrol.v1.ts";
import { createFakeWorld, mulberry32 } from "#lib/base/fake-world.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { workerGroup } from "../authn/worker-group.ts";
import type { UserInfo } from "../types.ts";
import { flowSchemas, priorityLevels } from "./bootstrap-flows.ts";
import { FlowClassifier, type FlowRequest } from "./classify.ts";
import { FlowControl, type Seat } from "./flow-control.ts";
import { hasFreeSeat, allocateSeats } from "./levels.ts";
import { dealShuffleShardHand, hashFlow, QueueSet } from "./queue-set.ts";

const user = (username: string, ...groups: string[]): UserInfo => ({
  username,
  groups: [...groups, "system:authenticated"],
});
const on = (verb: string, of: string, namespace = ""): Omit<FlowRequest, "user"> => {
  const [group = "", resource = ""] = of.split("|");
  return { verb, path: "", resource: { group, resource, namespace } };
};
const at = (path: string): Omit<FlowRequest, "user"> => ({ verb: "get", path, resource: undefined });

describe("request classification", () => {
  const classifier = new FlowClassifier(flowSchemas);

  test.each<[UserInfo, Omit<FlowRequest, "user">, string]>([
    [user("root", "system:masters"), on("list", "|pods"), "exempt exempt"],
    [user("jane"), at("/healthz"), "probes exempt"],
    [user("jane"), at("/healthz/etcd"), "global-default global-default jane"],
    [user("jane"), on("list", "|pods", "a"), "global-default global-default jane"],
    [
      { username: "system:anonymous", groups: ["system:unauthenticated"] },
      at("/version"),
      "global-default global-default system:anonymous",
    ],
    [user("system:node:n1", "system:nodes"), on("patch", "|nodes/status"), "system-node-high node-high system:node:n1"],
    [
      user("system:node:n1", "system:nodes"),
      on("update", "coordination.k8s.io|leases", "kube-node-lease"),
      "system-node-high node-high system:node:n1",
    ],
    [
      user("system:kube-proxy", workerGroup("n1")),
      on("watch", "|services"),
      "global-default global-default system:kube-proxy@n1",
    ],
    [user("system:node:n1", "system:nodes"), on("get", "|secrets", "a"), "system-nodes system system:node:n1"],
    [
      user("system:kube-scheduler"),
      on("update", "coordination.k8s.io|leases", "kube-system"),
      "system-leader-election leader-election system:kube-scheduler",
    ],
    [user("system:kube-scheduler"), on("create", "|pods/binding", "a"), "kube-scheduler workload-high a"],
    [
      user("system:serviceaccount:kube-system:deployment-controller"),
      on("create", "apps|replicasets", "a"),
      "kube-system-service-accounts workload-high a",
    ],
    [
      user("system:serviceaccount:kube-systems:x", "system:serviceaccounts"),
      on("list", "|pods", "a"),
      "service-accounts workload-low system:serviceaccount:kube-systems:x",
    ],
  ])("assigns a FlowSchema and priority level to %p", (who, what, expected) => {
    const { schema, level, distinguisher } = classifier.classify({ user: who, ...what })!;
    expect(`${schema.metadata.name} ${level} ${distinguisher}`.trim()).toBe(expected);
  });

  test("returns nothing if no FlowSchema matches", () => {
    expect(new FlowClassifier([]).classify({ user: user("jane"), ...at("/") })).toBeUndefined();
  });
});

describe("a flow's shuffle-sharded queues", () => {
  test("are distinct, and all queues are used equally often", () => {
    const shape = { queues: 16, handSize: 4, queueLengthMax: 1 };
    const seen = Array.from({ length: 16 }, () => 0);
    for (let flow = 0; flow < 4_000; flow++) {
      const hand = dealShuffleShardHand(hashFlow("schema", `user-${flow}`), shape);
      expect(new Set(hand).size).toBe(4);
      for (const index of hand) seen[index]!++;
    }
    // 1,000 each is expected; the standard deviation is about 27.
    expect(Math.min(...seen)).toBeGreaterThan(850);
    expect(Math.max(...seen)).toBeLessThan(1_150);
  });

  test("are rarely the same as another flow's", () => {
    const shape = { queues: 64, handSize: 6, queueLengthMax: 1 };
    const hands = new Set(
      Array.from({ length: 500 }, (_, flow) =>
        dealShuffleShardHand(hashFlow("s", `${flow}`), shape)
          .sort()
          .join(),
      ),
    );
    expect(hands.size).toBeGreaterThan(495);
  });
});

describe("seats", () => {
  const level = (
    shares: number,
    lendablePercent: number,
    borrowingLimitPercent?: number,
  ): PriorityLevelConfiguration => ({
    metadata: liveMeta({ name: "l" }),
    spec: {
      type: "Limited",
      limited: {
        nominalConcurrencyShares: shares,
        lendablePercent,
        ...(borrowingLimitPercent === undefined ? {} : { borrowingLimitPercent }),
      },
    },
  });
  const of = { totalSeats: 100, totalShares: 40 };

  test("are divided among priority levels by their concurrency shares", () => {
    expect(allocateSeats(level(10, 50, 20), of)).toEqual({ nominal: 25, lendable: 13, borrowableMax: 5 });
    expect(allocateSeats(level(1, 0), of)).toEqual({ nominal: 3, lendable: 0, borrowableMax: Infinity });
  });

  test.each([
    ["come from the level's own share first", 9, 10, 0, true],
    ["are borrowed from levels with spare seats", 12, 10, 0, true],
    ["are not borrowed beyond the lendable limit", 15, 10, 0, false],
    ["can be borrowed from a partly busy level", 10, 10, 8, true],
    ["cannot be borrowed from a fully busy level", 10, 10, 10, false],
  ])("%s", (_, executing, nominal, othersExecuting, expected) => {
    const mine = { seats: { nominal, lendable: 0, borrowableMax: Infinity }, executing };
    const other = { seats: { nominal: 10, lendable: 5, borrowableMax: 0 }, executing: othersExecuting };
    expect(hasFreeSeat(mine, [mine, other])).toBe(expected);
  });
});

describe("fair queues", () => {
  test("serve all flows equally, whatever the number and duration of their requests", () => {
    const set = new QueueSet<{ flow: string; takesMs: number }>({ queues: 8, handSize: 1, queueLengthMax: 1_000 }, 0);
    const queueOf = (flow: number) => flow;
    const next = mulberry32(7);
    for (let index = 0; index < 900; index++) set.enqueue({ flow: "flood", takesMs: 10 }, queueOf(0), 0);
    for (let index = 0; index < 50; index++) set.enqueue({ flow: "modest", takesMs: 5 + next() * 10 }, queueOf(1), 0);
    const served = { flood: 0, modest: 0 } as Record<string, number>;
    let nowMs = 0;
    while (served["modest"]! < 50) {
      const item = set.dequeue(nowMs)!;
      nowMs += item.takesMs;
      set.finish(item, item.takesMs, nowMs);
      served[item.flow]!++;
    }
    expect(served["flood"]).toBeLessThan(60);
    expect(served["flood"]).toBeGreaterThan(40);
  });

  test("an idle flow does not accumulate credit", () => {
    const set = new QueueSet<string>({ queues: 2, handSize: 1, queueLengthMax: 1_000 }, 0);
    let nowMs = 0;
    const serve = () => {
      const item = set.dequeue(nowMs)!;
      nowMs += 10;
      set.finish(item, 10, nowMs);
      return item[0]!;
    };
    for (let index = 0; index < 100; index++) set.enqueue(`a${index}`, 0, nowMs);
    for (let index = 0; index < 50; index++) serve();
    for (let index = 0; index < 20; index++) set.enqueue(`b${index}`, 1, nowMs);
    const order = Array.from({ length: 20 }, serve).join("");
    expect(order.replaceAll("a", "").length).toBeGreaterThanOrEqual(9);
    expect(order.replaceAll("b", "").length).toBeGreaterThanOrEqual(9);
  });
});

describe("flow control", () => {
  const start = (totalSeats = 20) => {
    const world = createFakeWorld();
    const defaults = { schemas: flowSchemas, levels: priorityLevels };
    return { world, control: new FlowControl({ clock: world.clock, totalSeats, waitMaxMs: 1_000, defaults }) };
  };
  const ask = (control: FlowControl, who: UserInfo): Seat | Promise<Seat> =>
    control.enter({ user: who, ...on("list", "|pods", "a") });
  /** Takes seats until the next request has to wait. */
  const fill = (control: FlowControl) => {
    for (;;) {
      const seat = ask(control, user("flood"));
      if (!(seat instanceof Promise)) continue;
      return seat.catch((error: unknown) => error);
    }
  };
  const refused = (control: FlowControl, who: UserInfo): unknown => {
    try {
      const seat = ask(control, who);
      if (seat instanceof Promise) seat.catch(() => {});
      return undefined;
    } catch (error) {
      return error;
    }
  };

  test("rejects a flooding client and serves another", async () => {
    const { control } = start();
    const flood = user("flood");
    const held: Seat[] = [];
    for (;;) {
      const seat = ask(control, flood);
      if (seat instanceof Promise) {
        seat.catch(() => {});
        break;
      }
      held.push(seat);
    }
    let error: unknown;
    while (error === undefined) error = refused(control, flood);
    expect(error).toMatchObject({ reason: "TooManyRequests", status: { details: { retryAfterSeconds: 1 } } });
    expect(ask(control, user("modest"))).not.toBeInstanceOf(Promise);
    const modest = ask(control, user("modest"));
    expect(modest).toBeInstanceOf(Promise);
    let isIn = false;
    void (modest as Promise<Seat>).then(() => (isIn = true));
    const before = control.stats().get("global-default")!;
    expect(before.waiting).toBeGreaterThan(200);
    // Although hundreds are waiting, the new client is among the next few to be served.
    for (const seat of held.slice(0, 3)) {
      seat.leave();
      await Promise.resolve();
      await Promise.resolve();
    }
    expect(isIn).toBe(true);
  });

  test("each client can execute one request even if another never releases its seats", async () => {
    const { control } = start();
    void fill(control);
    const account = (name: string) => user(`system:serviceaccount:team:${name}`);
    const first = ask(control, user("modest"));
    const second = ask(control, user("modest"));
    expect([first, second].map((seat) => seat instanceof Promise)).toEqual([false, true]);
    (first as Seat).leave();
    (await second).leave();
    // These count as one client, in another priority level that has lent out its seats.
    const accounts = Array.from({ length: 50 }, (_, index) => ask(control, account(`a${index}`)));
    const another = ask(control, user("system:serviceaccount:other:x"));
    expect(accounts.some((seat) => seat instanceof Promise)).toBe(true);
    expect(another).not.toBeInstanceOf(Promise);
  });

  test("extra seats are limited to the level's nominal seats", () => {
    const { control } = start();
    void fill(control);
    const seats = Array.from({ length: 100 }, (_, index) => ask(control, user(`u${index}`)));
    const { seats: nominal } = control.stats().get("global-default")!;
    expect(seats.filter((seat) => !(seat instanceof Promise)).length).toBe(nominal);
  });

  test("one worker's proxy cannot take the seats of another worker's proxy", () => {
    const { control } = start();
    const proxyOf = (worker: string) => user("system:kube-proxy", workerGroup(worker));
    while (!(ask(control, proxyOf("n1")) instanceof Promise));
    expect(ask(control, proxyOf("n2"))).not.toBeInstanceOf(Promise);
  });

  test("each client may have one urgent request, which takes no seat", () => {
    const { control } = start();
    const renewal = { ...on("update", "coordination.k8s.io|leases", "kube-node-lease"), isUrgent: true };
    const renew = (index: number) => control.enter({ user: user(`system:node:n${index}`, "system:nodes"), ...renewal });
    for (let index = 0; index < 5_000; index++) expect(renew(index)).not.toBeInstanceOf(Promise);
    expect(control.stats().get("node-high")).toMatchObject({ executing: 0, waiting: 0 });
    void renew(0);
    expect(control.stats().get("node-high")!.executing).toBe(1);
  });

  test("other priority levels are not affected", () => {
    const { control } = start();
    void fill(control);
    expect(ask(control, user("system:node:n1", "system:nodes"))).not.toBeInstanceOf(Promise);
    expect(ask(control, user("root", "system:masters"))).not.toBeInstanceOf(Promise);
  });

  test("a multi-seat request occupies and releases all of its seats", () => {
    const { control } = start(100);
    const wide = () => control.enter({ user: user("wide"), ...on("list", "|pods", "a") }, 10);
    const seats: Seat[] = [];
    for (let seat = wide(); !(seat instanceof Promise); seat = wide()) seats.push(seat);
    const { executing, seats: nominal } = control.stats().get("global-default")!;
    expect(executing).toBe(seats.length * 10);
    expect(executing).toBeGreaterThanOrEqual(nominal);
    // The last request starts as long as one seat is free.
    expect(seats.length).toBeLessThan(10);
    for (const seat of seats) seat.leave();
    expect(control.stats().get("global-default")!.executing).toBe(10);
  });

  test("rejects a request that exceeds the queue wait limit", async () => {
    const { world, control } = start();
    void fill(control);
    void ask(control, user("modest"));
    const waiting = ask(control, user("modest")) as Promise<Seat>;
    const outcome = waiting.catch((error: unknown) => error);
    await world.advance(1_001);
    expect(await outcome).toMatchObject({ reason: "TooManyRequests" });
  });

  test("queued requests are dispatched when the seat limit increases", async () => {
    const { control } = start();
    void fill(control);
    const waiting = ask(control, user("modest")) as Promise<Seat>;
    const config = structuredClone(priorityLevels.find(({ metadata }) => metadata.name === "global-default")!);
    config.spec.limited!.nominalConcurrencyShares = 10_000;
    control.setLevel(config);
    expect(await waiting).toMatchObject({ level: "" });
  });

  test("rejects waiting requests when their queues are removed", async () => {
    const { control } = start();
    const outcome = fill(control);
    const config = structuredClone(priorityLevels.find(({ metadata }) => metadata.name === "global-default")!);
    config.spec.limited!.limitResponse = { type: "Reject" };
    control.setLevel(config);
    expect(await outcome).toMatchObject({ reason: "TooManyRequests" });
  });

  test("all executing and queued requests eventually drain", async () => {
    const { world, control } = start(8);
    const next = mulberry32(3);
    const seats: Promise<unknown>[] = [];
    for (let index = 0; index < 500; index++) {
      await world.advance(next() * 3);
      try {
        const seat = ask(control, user(`u${Math.floor(next() * 20)}`));
        const takesMs = next() * 20;
        seats.push(
          Promise.resolve(seat).then(
            (each) => void world.clock.after(takesMs, () => each.leave()),
            () => {},
          ),
        );
      } catch {
        // Rejected.
      }
    }
    await world.advance(60_000);
    await Promise.all(seats);
    await world.advance(60_000);
    const all = [...control.stats().values()];
    expect(all.map(({ executing, waiting }) => executing + waiting)).toEqual(all.map(() => 0));
    expect(world.pendingTimers).toBe(0);
  });
});
