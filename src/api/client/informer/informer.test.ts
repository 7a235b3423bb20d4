/** Informers with a scripted server and a fake clock. */
import { describe, expect, test } from "bun:test";
import { expired, type KubeObject } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createClient } from "../client.ts";
import { createInformer } from "./informer.ts";
import { resourceReferences } from "../resources.ts";

interface Watch {
  readonly from: string;
  send(type: string, object: object): void;
  end(): void;
}

/** Responds to lists with `items`. The test sends the watch events. */
function scriptedServer() {
  const encoder = new TextEncoder();
  const state = { items: [] as KubeObject[], version: 1, isDown: false, lists: 0, watches: [] as Watch[] };
  const transport = (request: Request): Promise<Response> => {
    if (state.isDown) return Promise.reject(new Error("connection refused"));
    const { searchParams } = new URL(request.url);
    if (!searchParams.has("watch")) {
      state.lists += 1;
      return Promise.resolve(
        Response.json({ metadata: { resourceVersion: String(state.version) }, items: state.items }),
      );
    }
    const body = new ReadableStream<Uint8Array>({
      start(controller) {
        state.watches.push({
          from: searchParams.get("resourceVersion") ?? "",
          send: (type, object) => controller.enqueue(encoder.encode(`${JSON.stringify({ type, object })}\n`)),
          end: () => controller.close(),
        });
      },
    });
    return Promise.resolve(new Response(body));
  };
  return { state, client: createClient({ transport, userAgent: "test" }) };
}

const pod = (name: string, version: number) => ({
  metadata: { name, namespace: "ns", uid: `uid-${name}`, resourceVersion: String(version) },
});

/** Streams need turns of the event loop, which a fake clock does not provide. */
async function until(check: () => boolean): Promise<void> {
  for (let turn = 0; !check(); turn++) {
    if (turn > 1000) throw new Error("condition does not come true");
    await new Promise<void>((resolve) => setImmediate(resolve));
  }
}

function setUp() {
  const world = createFakeWorld();
  const server = scriptedServer();
  const informer = createInformer({ client: server.client, world, resource: resourceReferences.pods });
  const seen: string[] = [];
  informer.subscribe(({ type, object }) => void seen.push(`${type} ${object.metadata.name}`));
  return { world, server: server.state, informer, seen };
}

describe("createInformer", () => {
  test("lists, watches, and resumes from the last bookmark when the watch ends", async () => {
    const { server, informer, seen } = setUp();
    server.items = [pod("a", 1)];
    informer.start();
    await informer.synced;
    await until(() => server.watches.length === 1);
    server.watches[0]!.send("ADDED", pod("b", 2));
    server.watches[0]!.send("BOOKMARK", { metadata: { resourceVersion: "7" } });
    await until(() => informer.resourceVersion === "7");
    server.watches[0]!.end();
    await until(() => server.watches.length === 2);
    expect([server.watches[1]!.from, server.lists, seen]).toEqual(["7", 1, ["added a", "added b"]]);
    expect(informer.get("ns/b")?.metadata.resourceVersion).toBe("2");
    informer.stop();
  });

  test("after an expired watch, a relist reports missed changes and deletions", async () => {
    const { server, informer, seen } = setUp();
    server.items = [pod("a", 1), pod("b", 1)];
    informer.start();
    await until(() => server.watches.length === 1);
    server.items = [pod("b", 5), pod("c", 6)];
    server.version = 6;
    server.watches[0]!.send("ERROR", expired("too old resource version: 1 (5)").status);
    await until(() => server.watches.length === 2);
    expect(seen).toEqual(["added a", "added b", "deleted a", "updated b", "added c"]);
    expect(server.watches[1]!.from).toBe("6");
    informer.stop();
  });

  test("an unreachable server is retried with backoff until the informer is stopped", async () => {
    const { world, server, informer } = setUp();
    server.isDown = true;
    informer.start();
    for (let round = 0; round < 5; round++) {
      await until(() => world.pendingTimers === 1);
      await world.advance(10_000);
    }
    expect(informer.hasSynced).toBe(false);
    server.isDown = false;
    await world.advance(10_000);
    await informer.synced;
    await until(() => server.watches.length === 1);
    informer.stop();
    await until(() => world.pendingTimers === 0);
  });

  test("after retire(), the informer delivers events until the server closes the watch", async () => {
    const { server, informer, seen } = setUp();
    server.items = [pod("a", 1)];
    informer.start();
    await until(() => server.watches.length === 1);
    const ended = informer.retire();
    server.watches[0]!.send("DELETED", pod("a", 2));
    server.watches[0]!.end();
    await ended;
    expect([seen, server.watches.length]).toEqual([["added a", "deleted a"], 1]);
  });

  test("after retire(), the informer stops if the server is unreachable", async () => {
    const { world, server, informer } = setUp();
    server.isDown = true;
    informer.start();
    await until(() => world.pendingTimers === 1);
    await informer.retire();
    expect(world.pendingTimers).toBe(0);
  });

  test("a large list is delivered in chunks, and the informer is synced after the last chunk", async () => {
    const { world, server, informer, seen } = setUp();
    server.items = Array.from({ length: 2_500 }, (_, index) => pod(`p${index}`, 1));
    informer.start();
    await until(() => seen.length > 0);
    expect([seen.length, informer.hasSynced, informer.resourceVersion]).toEqual([1_000, false, ""]);
    await world.advance(1);
    await until(() => informer.hasSynced);
    expect([seen.length, informer.resourceVersion, new Set(seen).size]).toEqual([2_500, "1", 2_500]);
    informer.stop();
  });

  test("a watch that outlives its timeout is restarted", async () => {
    const { world, server, informer } = setUp();
    informer.start();
    await until(() => server.watches.length === 1 && world.pendingTimers === 1);
    await world.advance(700_000);
    await until(() => server.watches.length === 2);
    informer.stop();
  });

  test("an error in one subscriber does not affect the others", async () => {
    const { world, server, informer, seen } = setUp();
    informer.subscribe(() => {
      throw new Error("mine");
    });
    const late: string[] = [];
    server.items = [pod("a", 1)];
    informer.start();
    await informer.synced;
    informer.subscribe(({ object }) => void late.push(object.metadata.name));
    expect([seen, late]).toEqual([["added a"], ["a"]]);
    expect(world.logs.filter((each) => each.level === "error").length).toBe(1);
    informer.stop();
  });
});
