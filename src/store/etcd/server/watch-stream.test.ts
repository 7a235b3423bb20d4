/** Transcripts: requests and writes go in, responses come out. */
import { describe, expect, test } from "bun:test";
import { concatBytes } from "#lib/base/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { EventEncoder, watchResponseBytesMax } from "./event-encoder.ts";
import { WatchResponse, WireWatchRequest } from "../messages.ts";
import { watchHighWaterMarkBytes, WatchStream } from "./watch-stream.ts";

const kilobyte = "x".repeat(1_000);

/**
 *     watch <key>[-<end>] [from <revision>] [id <n>] [prev] [noput] [nodelete] [progress] [fragment]
 *     cancel <n> · progress · put <key>[=<value>] … · del <key>[-<end>] · compact <revision>
 *     slow (the client stops reading) · read (it has read everything) · wait (time for progress)
 */
async function play(script: string): Promise<string> {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const lines: string[] = [];
  let isSlow = false;
  let queued = 0;
  const send = (bytes: Uint8Array): void => {
    if (isSlow) queued += bytes.length;
    lines.push(`  ${show(WatchResponse.decode(bytes))}`);
  };
  const header = (revision: number) => ({ clusterId: 0n, memberId: 0n, raftTerm: 0, revision });
  const stream = new WatchStream({
    storage,
    header,
    encoder: new EventEncoder(header),
    send: (response) => send(WatchResponse.encode(response)),
    sendEncoded: (own, shared) => send(concatBytes([own, shared])),
    queuedBytes: () => queued,
    fail: (reason) => void lines.push(`  stream fails: ${reason?.type}`),
    defer: queueMicrotask,
  });
  const write = async (...success: Parameters<typeof storage.txn>[0]["success"][number][]): Promise<void> => {
    await storage.txn({ compare: [], success, failure: [] });
  };
  for (const line of script
    .trim()
    .split("\n")
    .map((each) => each.trim())) {
    lines.push(line);
    const [command = "", ...words] = line.split(" ");
    const [key = "", rangeEnd = ""] = words[0]?.split("-") ?? [];
    const number = (name: string): number => (words.includes(name) ? Number(words[words.indexOf(name) + 1]) : 0);
    if (command === "watch") {
      const filters = ["noput", "nodelete"].flatMap((name, i) => (words.includes(name) ? [i] : []));
      const request = {
        create: {
          key: key === '""' ? "" : key,
          rangeEnd: rangeEnd === "0" ? "\0" : rangeEnd,
          startRevision: number("from"),
          watchId: number("id"),
          prevKv: words.includes("prev"),
          progressNotify: words.includes("progress"),
          fragment: words.includes("fragment"),
          filters,
        },
      };
      stream.receive(WireWatchRequest.decode(WireWatchRequest.encode(request)));
    } else if (command === "cancel") {
      stream.receive(WireWatchRequest.decode(WireWatchRequest.encode({ cancel: { watchId: Number(key) } })));
    } else if (command === "progress") {
      stream.receive(WireWatchRequest.decode(WireWatchRequest.encode({ progress: {} })));
    } else if (command === "put") {
      await write(
        ...words.map((word) => {
          const [name = "", value = ""] = word.split("=");
          const content = value.endsWith("k") ? kilobyte.repeat(Number(value.slice(0, -1))) : value;
          return { type: "put" as const, key: name, value: new TextEncoder().encode(content) };
        }),
      );
    } else if (command === "del") {
      await write(rangeEnd === "" ? { type: "delete", key } : { type: "delete", key, rangeEnd });
    } else if (command === "compact") {
      await storage.compact(Number(key));
    } else if (command === "slow") {
      isSlow = true;
    } else if (command === "read") {
      isSlow = false;
      queued = 0;
      stream.drained();
    } else if (command === "wait") {
      await world.advance(5_000);
    } else if (command === "close") {
      storage.close();
    } else {
      throw new Error(`unknown command ${command}`);
    }
    await world.advance(0);
  }
  return `\n${lines.join("\n")}\n`;
}

function show(response: WatchResponse): string {
  const { header, watchId, created, canceled, compactRevision, cancelReason, fragment, events } = response;
  const parts = [`watch ${watchId}`, `@${header?.revision}`];
  if (created) parts.push("created");
  if (canceled) parts.push("canceled");
  if (compactRevision !== 0) parts.push(`compacted ${compactRevision}`);
  if (cancelReason !== "") parts.push(`"${cancelReason}"`);
  if (fragment) parts.push("fragment");
  for (const { type, kv, prevKv } of events) {
    const value = kv!.value.length > 99 ? `${kv!.value.length} bytes` : new TextDecoder().decode(kv!.value);
    const before = prevKv === undefined ? "" : ` (was ${new TextDecoder().decode(prevKv.value)})`;
    parts.push(`| ${kv!.modRevision} ${type === 0 ? `put ${kv!.key}=${value}` : `del ${kv!.key}`}${before}`);
  }
  return parts.join(" ");
}

/** Runs the unindented lines as a script, and expects the whole transcript to match. */
async function check(transcript: string): Promise<void> {
  const lines = transcript.split("\n").map((line) => line.replace(/^ {6}/, ""));
  const script = lines.filter((line) => line !== "" && !line.startsWith(" ")).join("\n");
  expect(await play(script)).toBe(`${lines.join("\n").trimEnd()}\n`);
}

describe("watch stream", () => {
  test("supports multi-key watches, filters and previous values", () =>
    check(`
      put a=1
      watch a prev
        watch 0 @2 created
      watch a-c noput
        watch 1 @2 created
      watch ""-0 nodelete
        watch 2 @2 created
      put a=2 b=1
        watch 0 @3 | 3 put a=2 (was 1)
        watch 2 @3 | 3 put a=2 | 3 put b=1
      del a-c
        watch 0 @4 | 4 del a (was 2)
        watch 1 @4 | 4 del a | 4 del b
      `));

  test("accepts IDs chosen by the server and by the client; a duplicate ID and an empty range are rejected", () =>
    check(`
      watch a id 1
        watch 1 @1 created
      watch b
        watch 0 @1 created
      watch c
        watch 2 @1 created
      watch d id 2
        watch -1 @1 created canceled "mvcc: duplicate watch ID provided on the WatchStream"
      watch b-a
        watch -1 @1 created canceled "mvcc: watcher range is empty"
      cancel 1
        watch 1 @1 canceled
      cancel 1
      watch a id 1
        watch 1 @1 created
      put a b
        watch 0 @2 | 2 put b=
        watch 1 @2 | 2 put a=
      `));

  test("handles past, future and compacted start revisions", () =>
    check(`
      put a=1
      put a=2
      put a=3
      watch a from 3
        watch 0 @4 created
        watch 0 @4 | 3 put a=2 | 4 put a=3
      watch a from 6
        watch 1 @4 created
      put a=4
        watch 0 @5 | 5 put a=4
      put a=5
        watch 0 @6 | 6 put a=5
        watch 1 @6 | 6 put a=5
      compact 4
      watch a from 3
        watch 2 @6 created
        watch 2 @6 canceled compacted 4 "etcdserver: mvcc: required revision has been compacted"
      cancel 2
      `));

  test("sends progress notifications on request, and periodically to idle watches", () =>
    check(`
      progress
        watch -1 @1
      watch a
        watch 0 @1 created
      watch b progress
        watch 1 @1 created
      put c
      progress
        watch -1 @2
      wait
        watch 1 @2
      put a
        watch 0 @3 | 3 put a=
      `));

  test("a progress response waits for unsynced watches", () =>
    check(`
      put a=1
      put b=1
      watch c from 1
        watch 0 @3 created
      progress
      wait
        watch -1 @3
      watch a from 1
        watch 1 @3 created
        watch 1 @3 | 2 put a=1
      progress
        watch -1 @3
      `));

  test("a slow client receives nothing until it has drained, then everything in order", () =>
    check(`
      watch a
        watch 0 @1 created
      watch b
        watch 1 @1 created
      slow
      put a=1500k
        watch 0 @2 | 2 put a=1500000 bytes
      put a=700k
        watch 0 @3 | 3 put a=700000 bytes
      put a=1 b=1
      put a=2
      watch a-c from 4
        watch 2 @5 created
      progress
      read
        watch 0 @5 | 4 put a=1 | 5 put a=2
        watch 1 @5 | 4 put b=1
        watch 2 @5 | 4 put a=1 | 4 put b=1 | 5 put a=2
        watch -1 @5
      put b=3
        watch 1 @6 | 6 put b=3
        watch 2 @6 | 6 put b=3
      `));

  test("watches with the same request get their own responses, even after a pause", () =>
    check(`
      watch a
        watch 0 @1 created
      put a=1
        watch 0 @2 | 2 put a=1
      watch a
        watch 1 @2 created
      watch a from 2
        watch 2 @2 created
        watch 2 @2 | 2 put a=1
      watch a from 4
        watch 3 @2 created
      watch a
        watch 4 @2 created
      put a=2
        watch 0 @3 | 3 put a=2
        watch 1 @3 | 3 put a=2
        watch 2 @3 | 3 put a=2
        watch 4 @3 | 3 put a=2
      slow
      put a=2500k
        watch 0 @4 | 4 put a=2500000 bytes
        watch 1 @4 | 4 put a=2500000 bytes
        watch 2 @4 | 4 put a=2500000 bytes
        watch 3 @4 | 4 put a=2500000 bytes
        watch 4 @4 | 4 put a=2500000 bytes
      cancel 0
        watch 0 @4 canceled
      put a=3
      watch a
        watch 5 @5 created
      read
        watch 1 @5 | 5 put a=3
        watch 2 @5 | 5 put a=3
        watch 3 @5 | 5 put a=3
        watch 4 @5 | 5 put a=3
      cancel 3
        watch 3 @5 canceled
      put a=4
        watch 5 @6 | 6 put a=4
        watch 1 @6 | 6 put a=4
        watch 2 @6 | 6 put a=4
        watch 4 @6 | 6 put a=4
      `));

  test("a slow client's watches are canceled when their revision is compacted", () =>
    check(`
      watch a
        watch 0 @1 created
      watch quiet
        watch 1 @1 created
      slow
      put a=1500k
        watch 0 @2 | 2 put a=1500000 bytes
      put a=700k
        watch 0 @3 | 3 put a=700000 bytes
      put a=1
      put a=2
      put a=3
      compact 5
      read
        watch 0 @6 canceled compacted 5 "etcdserver: mvcc: required revision has been compacted"
        watch 1 @6 canceled compacted 5 "etcdserver: mvcc: required revision has been compacted"
      `));

  test("historical events are batched at revision boundaries, with backpressure for slow clients", () =>
    check(`
      put a=700k
      put a=700k
      put a=700k
      put a=700k
      put a=1
      slow
      watch a from 2
        watch 0 @6 created
        watch 0 @2 | 2 put a=700000 bytes
        watch 0 @3 | 3 put a=700000 bytes
        watch 0 @4 | 4 put a=700000 bytes
      put a=2
      read
        watch 0 @7 | 5 put a=700000 bytes | 6 put a=1 | 7 put a=2
      `));

  test("a revision is sent whole, or in fragments if the client accepts them", () =>
    check(`
      put a=600k b=600k c=600k
      watch a-d from 2
        watch 0 @2 created
        watch 0 @2 | 2 put a=600000 bytes | 2 put b=600000 bytes | 2 put c=600000 bytes
      watch a-d from 2 fragment
        watch 1 @2 created
        watch 1 @2 fragment | 2 put a=600000 bytes
        watch 1 @2 fragment | 2 put b=600000 bytes
        watch 1 @2 | 2 put c=600000 bytes
      `));

  test("closing the storage ends the stream", () =>
    check(`
      watch a
        watch 0 @1 created
      close
        stream fails: Closed
      `));
});

test("the limits used in these tests match the production limits", () => {
  expect([watchHighWaterMarkBytes, watchResponseBytesMax]).toEqual([2 * 1024 * 1024, 1024 * 1024]);
});
