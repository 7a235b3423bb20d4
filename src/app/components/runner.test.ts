import { describe, expect, test } from "bun:test";
import { createFakeWorld, withoutJitter } from "#lib/base/fake-world.ts";
import { errorMessage } from "#lib/base/index.ts";
import { resolveConfig } from "../config/config.ts";
import { dataPaths } from "../config/data-directory/paths.ts";
import {
  type ComponentDescriptor,
  defineComponent,
  defineComponentSlot,
  completedOneShot,
  type ComponentLifecycle,
  startedComponent,
  startedWithCleanup,
  whileRunning,
} from "./component.ts";
import { ComponentRunner } from "./runner.ts";

function setUp() {
  const world = withoutJitter(createFakeWorld());
  const config = resolveConfig({ disable: ["dns"] });
  const events: string[] = [];
  const print = (label: string, text: string) => void events.push(`${label}: ${text}`);
  const onFatal = (error: unknown) => void events.push(`fatal: ${errorMessage(error)}`);
  const environment = { world, config, paths: dataPaths("/data"), print };
  const runner = new ComponentRunner({ scope: "agent", environment, onFatal });
  const lifecycles = new Map<string, ComponentLifecycle>();
  /** Returns a component that records its starts and stops. Its value is the number of its starts. */
  const recording = (name: string, more: Partial<ComponentDescriptor<object, number>> = {}, before?: () => unknown) => {
    let starts = 0;
    return defineComponent({
      name,
      runsIn: "agent",
      ...more,
      async start(_context, lifecycle) {
        lifecycles.set(name, lifecycle);
        await before?.();
        events.push(`${name} starts`);
        return startedComponent(++starts, () => events.push(`${name} stops`));
      },
    });
  };
  const statusOf = async (name: string) => (await runner.status()).find((each) => each.name === name);
  return { world, runner, events, lifecycles, recording, statusOf };
}

const refuse = (): never => {
  throw new Error("port 80 is taken");
};

test("log records carry the component id, including the runner's own records", async () => {
  const { world, runner } = setUp();
  const server = defineComponent({
    name: "api-server",
    runsIn: "agent",
    start(context) {
      context.world.log.info("listening");
      return startedWithCleanup(refuse);
    },
  });
  await runner.start([server]);
  await runner.stop();
  expect(world.logs.map(({ message, fields }) => [message, fields["component"]])).toEqual([
    ["listening", "api-server"],
    ["failed to stop api-server cleanly", "api-server"],
  ]);
});

describe("a component list", () => {
  test("starts in order, stops in reverse order, and skips disabled components", async () => {
    const { runner, events, recording } = setUp();
    const dns = recording("dns", { isEnabled: ({ disabled }) => !disabled.has("dns") });
    await runner.start([recording("store"), dns, [recording("kubelet"), recording("proxy")]]);
    await Promise.all([runner.stop(), runner.stop()]);
    expect(events).toEqual([
      "store starts",
      "kubelet starts",
      "proxy starts",
      "kubelet stops",
      "proxy stops",
      "store stops",
    ]);
    expect(await runner.status()).toEqual([]);
  });

  test("passes a component only the environment and its declared dependencies", async () => {
    const { runner, recording } = setUp();
    const port = defineComponentSlot<number>("port");
    const storage = defineComponentSlot<number>("storage");
    runner.provide(port, 6443);
    const api = defineComponent({
      name: "api",
      runsIn: "agent",
      needs: { port, storage },
      start: ({ world: _world, config: _config, paths: _paths, print: _print, ...needs }) => startedComponent(needs),
    });
    await runner.start([recording("store", { provides: storage }), recording("other"), api]);
    expect(runner.get(api)).toEqual({ port: 6443, storage: 1 });
  });

  test("starts a nested group concurrently, and prints its output in order", async () => {
    const { runner, events } = setUp();
    const secondHasStarted = Promise.withResolvers<void>();
    const printing = (name: string, work: () => unknown) =>
      defineComponent({
        name,
        runsIn: "agent",
        async start({ print }) {
          await work();
          print(name, "ready");
          return completedOneShot;
        },
      });
    await runner.start([
      [printing("first", () => secondHasStarted.promise), printing("second", secondHasStarted.resolve)],
    ]);
    expect(events).toEqual(["first: ready", "second: ready"]);
  });

  test("stops at the first component that cannot start", async () => {
    const { runner, events, recording } = setUp();
    const list = [recording("store"), recording("api", { onError: "restart" }, refuse), recording("kubelet")];
    await expect(runner.start(list)).rejects.toThrow("port 80 is taken");
    await runner.stop();
    expect(events).toEqual(["store starts", "store stops"]);
  });

  test("is rejected if a dependency starts too late, is restartable, or runs in another process", async () => {
    const { runner, events, recording } = setUp();
    const store = recording("store");
    const proxy = recording("proxy", { onError: "restart" });
    const early = recording("early", { needs: { store } });
    const list = [
      early,
      store,
      proxy,
      recording("late", { needs: { proxy } }),
      recording("dns", { runsIn: "services" }),
    ];
    await expect(runner.start(list)).rejects.toThrow(/early needs store.*late needs proxy.*dns runs in services/);
    expect(events).toEqual([]);
  });

  test("stops the others even if one fails to stop cleanly", async () => {
    const { world, runner, events, recording } = setUp();
    await runner.start([
      recording("store"),
      defineComponent({ name: "api", runsIn: "agent", start: () => startedWithCleanup(refuse) }),
    ]);
    await runner.stop();
    expect(events).toEqual(["store starts", "store stops"]);
    expect(world.logs.map(({ message }) => message)).toEqual(["failed to stop api cleanly"]);
  });

  test("does not wait forever for a hung start, and stops the component if it starts later", async () => {
    const { world, runner, events, lifecycles, recording } = setUp();
    const hanging = Promise.withResolvers<void>();
    const list = [recording("store"), recording("api", {}, () => hanging.promise), recording("kubelet")];
    const starting = runner.start(list).catch(errorMessage);
    await world.advance(0);
    const stopping = runner.stop();
    await world.advance(5_000);
    await stopping;
    expect(lifecycles.get("api")!.signal.aborted).toBe(true);
    hanging.resolve();
    expect(await starting).toBe("the components were stopped during startup");
    await world.advance(0);
    expect(events).toEqual(["store starts", "store stops", "api starts", "api stops"]);
  });
});

describe("a component that fails", () => {
  test("restarts on its own, first immediately and then with backoff, and is reported meanwhile", async () => {
    const { world, runner, events, lifecycles, recording, statusOf } = setUp();
    const scheduler = recording("scheduler", { onError: "restart" });
    await runner.start([recording("store"), scheduler]);
    const live = runner.get(whileRunning(scheduler));
    const first = lifecycles.get("scheduler")!;
    first.fail(new Error("a bug"));
    expect(live.current()).toBeUndefined();
    await world.advance(0);
    // The first run is over, so it cannot end the second one.
    first.fail(new Error("an echo"));
    expect(live.current()).toBe(2);

    lifecycles.get("scheduler")!.fail(new Error("the bug again"));
    const next = live.afterRestart();
    await world.advance(999);
    expect(await statusOf("scheduler")).toEqual({
      name: "scheduler",
      runsIn: "agent",
      state: "backOff",
      restarts: 2,
      problems: [{ code: "ComponentUnhealthy", detail: "it failed and is restarting: the bug again" }],
    });
    await world.advance(1);
    expect(await next).toBe(3);
    expect(await statusOf("scheduler")).toEqual({ name: "scheduler", runsIn: "agent", state: "running", restarts: 2 });
    expect(events.filter((event) => event.startsWith("store"))).toEqual(["store starts"]);
  });

  test("does not restart if it was stopped during backoff", async () => {
    const { world, runner, events, lifecycles, recording } = setUp();
    await runner.start([recording("scheduler", { onError: "restart" })]);
    for (const _failure of [1, 2]) {
      lifecycles.get("scheduler")!.fail(new Error("a bug"));
      await world.advance(0);
    }
    await runner.stop();
    expect(world.pendingTimers).toBe(0);
    expect(events).toEqual(["scheduler starts", "scheduler stops", "scheduler starts", "scheduler stops"]);
  });

  test("counts each failed restart as another failure", async () => {
    const { world, runner, lifecycles, recording } = setUp();
    let isBroken = false;
    await runner.start([recording("kubelet", { onError: "restart" }, () => isBroken && refuse())]);
    isBroken = true;
    lifecycles.get("kubelet")!.fail(new Error("a bug"));
    await world.advance(3_000);
    expect(runner.restarts.get("kubelet")).toBe(3);
  });

  test("exits the process unless it is restartable", async () => {
    const { runner, events, lifecycles, recording } = setUp();
    await runner.start([recording("store")]);
    lifecycles.get("store")!.fail(new Error("a bug"));
    expect(events).toEqual(["store starts", "fatal: a bug"]);
    expect(runner.injectError("store")).toBe(false);
  });
});

test("a restart that a component requests is not a failure", async () => {
  const { world, runner, events, lifecycles, recording } = setUp();
  await runner.start([recording("controllers", { onError: "restart" })]);
  lifecycles.get("controllers")!.restart();
  await world.advance(0);
  expect(events).toEqual(["controllers starts", "controllers stops", "controllers starts"]);
  expect([runner.restarts.size, world.logs]).toEqual([0, []]);
});

test("a component waits for its start condition, and is reported while it cannot start", async () => {
  const { world, runner, recording, statusOf } = setUp();
  const wanted = Promise.withResolvers<void>();
  let isPortFree = false;
  await runner.start([recording("ingress", { condition: () => wanted.promise }, () => isPortFree || refuse())]);
  expect(await statusOf("ingress")).toMatchObject({ state: "waiting" });
  wanted.resolve();
  await world.advance(3_600_000);
  expect(await statusOf("ingress")).toMatchObject({
    problems: [{ detail: "it cannot start: port 80 is taken" }],
    restarts: 0,
  });
  isPortFree = true;
  await world.advance(10_000);
  expect(await statusOf("ingress")).toEqual({ name: "ingress", runsIn: "agent", state: "running", restarts: 0 });
});

test("a nested list continues without a component that cannot start, and the outer runner reports it", async () => {
  const { runner, events, recording, statusOf } = setUp();
  const store = recording("store");
  await runner.start([store]);
  const leader = runner.nested("leader");
  await leader.start([
    recording("backups", { runsIn: "leader", onError: "restart" }, refuse),
    recording("scheduler", { runsIn: "leader", onError: "restart", needs: { store } }),
  ]);
  expect(await statusOf("backups")).toMatchObject({
    runsIn: "leader",
    problems: [{ detail: "it cannot start: port 80 is taken" }],
  });
  await leader.stop();
  expect(events).toEqual(["store starts", "scheduler starts", "scheduler stops"]);
  expect((await runner.status()).map(({ name }) => name)).toEqual(["store"]);
});

test("the status includes each component's health", async () => {
  const { runner, recording } = setUp();
  await runner.start([
    recording("well", { health: () => undefined }),
    recording("ill", { health: (starts) => ({ code: "DiskSlow", detail: `ill since start ${starts}` }) }),
    recording("mute", { health: refuse }),
  ]);
  const problems = (await runner.status()).map((status) => status.problems);
  expect(problems).toEqual([
    undefined,
    [{ code: "DiskSlow", detail: "ill since start 1" }],
    [{ code: "HealthUnknown", detail: "port 80 is taken" }],
  ]);
});
