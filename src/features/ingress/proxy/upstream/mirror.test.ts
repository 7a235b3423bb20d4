import { expect, test } from "bun:test";
import { SharedSlots } from "#lib/base/index.ts";
import { systemClock } from "#lib/base/io.ts";
import type { BodyEvents, ResponseEvents } from "#lib/http/index.ts";
import { startMirrorRequest, teeToMirrors } from "./mirror.ts";

/** Records its calls. `isFull` becomes true after `capacity` writes. */
function recorder(capacity = Infinity) {
  const calls: string[] = [];
  const writer = {
    end: () => void calls.push("end"),
    abort: () => void calls.push("abort"),
    consume: () => undefined,
    write: (bytes: Uint8Array) => void calls.push(new TextDecoder().decode(bytes)),
    get isFull() {
      return calls.length >= capacity;
    },
  };
  const events: BodyEvents = {
    onData: writer.write,
    onEnd: writer.end,
    onDrained: () => undefined,
    onAborted: writer.abort,
  };
  return { calls, writer, events };
}

test("mirrors receive the body, and a slow mirror does not block the primary request", () => {
  const exchange = recorder();
  const copy = recorder();
  const slow = recorder(1);
  const body = teeToMirrors(exchange.events, [copy.writer, slow.writer]);
  for (const text of ["a", "b", "c"]) body.onData(new TextEncoder().encode(text));
  body.onEnd([]);
  expect([exchange.calls, copy.calls, slow.calls]).toEqual([
    ["a", "b", "c", "end"],
    ["a", "b", "c", "end"],
    ["a", "abort"],
  ]);
});

test("a mirrored request without a response is aborted", () => {
  const head = { method: "GET", authority: "a", target: "/", headers: [], hasBody: false };
  const start = () => {
    const { calls, writer } = recorder();
    let events: ResponseEvents | undefined = undefined;
    let atLimit: (() => void) | undefined = undefined;
    const after = (_: number, action: () => void) => {
      atLimit = action;
      return () => {
        atLimit = undefined;
      };
    };
    const upstream = {
      request: (_: unknown, __: unknown, given: ResponseEvents) => {
        events = given;
        return writer;
      },
    };
    const world = { clock: { ...systemClock, after } };
    startMirrorRequest(head, {
      world,
      upstream,
      server: { address: "a", port: 1 },
      slots: new SharedSlots(1),
      namespace: "a",
    });
    return { calls, events: events!, wait: () => atLimit?.() };
  };
  const answered = start();
  const silent = start();
  answered.events.onResponse({ status: 200, headers: [], hasBody: false });
  answered.wait();
  silent.wait();
  expect([answered.calls, silent.calls]).toEqual([[], ["abort"]]);
});
