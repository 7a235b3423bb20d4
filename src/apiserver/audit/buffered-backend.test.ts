import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type AuditOutput, type AuditBackendOptions, BufferedBackend } from "./buffered-backend.ts";
import { auditWebhookOutput } from "./webhook-output.ts";

const event = (text: string, short?: string) => ({ text, shortened: short === undefined ? undefined : () => short });

/** An output whose writes end when the test says so. */
function controlled() {
  const writes: { readonly events: readonly string[]; resolve(): void; reject(error: Error): void }[] = [];
  const output: AuditOutput = {
    name: "log",
    write: (events) => new Promise((resolve, reject) => void writes.push({ events, resolve, reject })),
    close: () => Promise.resolve(),
  };
  return { writes, output };
}

const batch: AuditBackendOptions["batch"] = { bufferSize: 5, sizeMax: 3, waitMs: 0, parallelMax: 1 };
const start = (options: Partial<AuditBackendOptions> = {}) => {
  const world = createFakeWorld();
  const { writes, output } = controlled();
  const backend = new BufferedBackend(world, output, { mode: "batch", batch, ...options });
  const send = (...texts: string[]) => texts.map((text) => backend.process(event(text)));
  return { world, writes, backend, send, batches: () => writes.map(({ events }) => events.join("")) };
};

test("a batch contains the events that arrived during the previous write", async () => {
  const { world, writes, send, batches } = start();
  expect(send("a", "b", "c", "d", "e")).toEqual(Array.from({ length: 5 }));
  expect(batches()).toEqual(["a"]);
  writes[0]!.resolve();
  await world.settle();
  expect(batches()).toEqual(["a", "bcd"]);
  writes[1]!.resolve();
  await world.settle();
  expect(batches()).toEqual(["a", "bcd", "e"]);
});

test("a disk that hangs never blocks requests: events beyond the buffer are lost and counted", async () => {
  const { world, backend, send } = start();
  expect(send(..."abcdefgh")).toEqual(Array.from({ length: 8 }));
  expect(backend.lost).toBe(2);
  expect(world.logs.filter(({ level }) => level === "error")).toHaveLength(1);
  const closing = backend.close();
  await world.advance(2_000);
  await closing;
});

test("a full disk drops nothing while the buffer has space", async () => {
  const { world, writes, backend, send, batches } = start({ retryMs: 1_000 });
  void send("a", "b");
  for (let tries = 0; tries < 3; tries++) {
    writes[tries]!.reject(new Error("no space"));
    await world.advance(1_000);
  }
  writes[3]!.resolve();
  await world.settle();
  expect(batches()).toEqual(["a", "a", "a", "a", "b"]);
  expect(backend.lost).toBe(0);
});

test("a batch is flushed at its maximum size or maximum wait", async () => {
  const { world, writes, send, batches } = start({ batch: { ...batch, waitMs: 30_000, parallelMax: 9 } });
  void send("a", "b");
  await world.advance(29_999);
  expect(batches()).toEqual([]);
  await world.advance(1);
  expect(batches()).toEqual(["ab"]);
  void send("c", "d", "e", "f");
  expect(batches()).toEqual(["ab", "cde"]);
  await world.advance(30_000);
  expect(batches()).toEqual(["ab", "cde", "f"]);
  expect(writes).toHaveLength(3);
});

test("batches are rate limited", async () => {
  const throttle = { perSecond: 1, burst: 1 };
  const { world, send, batches } = start({
    batch: { ...batch, bufferSize: 100, sizeMax: 1, parallelMax: 9, throttle },
  });
  void send("a", "b", "c");
  expect(batches()).toEqual(["a"]);
  await world.advance(1_000);
  expect(batches()).toEqual(["a", "b"]);
  await world.advance(1_000);
  expect(batches()).toEqual(["a", "b", "c"]);
});

test("buffered events are flushed on close", async () => {
  const { writes, backend, send, batches } = start({ batch: { ...batch, waitMs: 30_000 } });
  void send("a", "b");
  const closing = backend.close();
  expect(batches()).toEqual(["ab"]);
  writes[0]!.resolve();
  await closing;
});

test("in blocking modes, a request waits until its audit event is written", async () => {
  for (const [mode, mayGoOn] of [
    ["blocking", true],
    ["blocking-strict", false],
  ] as const) {
    const { writes, backend, send } = start({ mode });
    const [stored, failed] = send("a", "b");
    writes[0]!.resolve();
    writes[1]!.reject(new Error("no space"));
    expect([await stored, await failed]).toEqual([true, mayGoOn]);
    expect(backend.lost).toBe(1);
  }
});

test("oversized audit events are stripped of their bodies, or dropped", () => {
  const truncate = { eventSizeMax: 4, batchSizeMax: 6 };
  const { backend, batches } = start({ truncate });
  void backend.process(event("too long", "ok"));
  void backend.process(event("too long", "too long"));
  void backend.process(event("too long"));
  expect(batches()).toEqual(["ok"]);
  expect(backend.lost).toBe(2);
});

test("the webhook gets an EventList, and failed calls are retried with backoff", async () => {
  const world = createFakeWorld();
  const calls: [number, unknown][] = [];
  const send = (body: string) => {
    calls.push([world.clock.monotonicMs(), JSON.parse(body)]);
    return Promise.reject(new Error("down"));
  };
  const written = auditWebhookOutput(world, send, 10_000)
    .write(['{"a":1}', '{"a":2}'])
    .catch((error: Error) => error.message);
  await world.advance(200_000);
  expect(await written).toBe("down");
  expect(calls).toHaveLength(5);
  const list = { kind: "EventList", apiVersion: "audit.k8s.io/v1", metadata: {}, items: [{ a: 1 }, { a: 2 }] };
  expect(calls[0]).toEqual([0, list]);
  const pauses = calls.slice(1).map(([at], index) => at - calls[index]![0]);
  for (const [index, pause] of pauses.entries()) {
    expect(pause).toBeWithin(10_000 * 1.5 ** index, 12_001 * 1.5 ** index);
  }
});
