/** Transcript tests. The input is etcd's responses; the output is requests to etcd and events for the sinks. */
import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { RpcError } from "#lib/grpc/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { WatchHandle } from "#store/mvcc/index.ts";
import { WatchResponse, WireWatchRequest } from "../messages.ts";
import { WatchClient } from "./watch-client.ts";
import type { WatchCallEvents } from "./watch-client.ts";

/**
 *     watch <key>[-<end>] [from <revision>] [progress]  · cancel <n> · close
 *     up (etcd takes the call) · down (the call breaks) · later (time for progress) · wait <ms>
 *     created <n> @<revision> · events <n> @<revision> <revisions, "." after the last of a fragment> · progress @<revision>
 *     compacted <n> <revision> · refused "<reason>" · canceled <n>
 */
async function play(script: string): Promise<string> {
  const world = createFakeWorld();
  const lines: string[] = [];
  const handles = new Map<number, WatchHandle>();
  let calls: WatchCallEvents | undefined;
  let revision = 1;
  let count = 0;
  const client = new WatchClient({
    world,
    revision: () => revision,
    onRevision: (seen) => (revision = Math.max(revision, seen)),
    open: (events) => {
      lines.push("  > open");
      calls = events;
      return () => void lines.push("  > give up");
    },
  });
  const note = (request: WireWatchRequest): void => {
    const { create, cancel, progress } = request;
    if (create !== undefined) {
      const interval = create.rangeEnd === "" ? create.key : `${create.key}-${create.rangeEnd}`;
      lines.push(`  > create ${create.watchId} ${interval} from ${create.startRevision}`);
    }
    if (cancel !== undefined) lines.push(`  > cancel ${cancel.watchId}`);
    if (progress !== undefined) lines.push("  > progress?");
  };
  const answer = (response: Parameters<typeof WatchResponse.encode>[0]): void =>
    calls?.onResponse(WatchResponse.decode(WatchResponse.encode(response)));
  for (const line of script
    .trim()
    .split("\n")
    .map((each) => each.trim())) {
    lines.push(line);
    const [command = "", ...words] = line.split(" ");
    const at = Number(words.find((word) => word.startsWith("@"))?.slice(1) ?? 0);
    const header = { revision: at };
    const id = Number(words[0]);
    if (command === "watch") {
      const [key = "", rangeEnd] = words[0]!.split("-");
      const name = `watch ${++count}`;
      const handle = client.watch(
        {
          key,
          ...(rangeEnd === undefined ? {} : { rangeEnd }),
          startRevision: words.includes("from") ? Number(words[words.indexOf("from") + 1]) : 0,
          progressNotify: words.includes("progress"),
        },
        {
          onEvents: (events, upTo) => {
            lines.push(`  ${name}: ${events.map(({ kv }) => `${kv.key}@${kv.modRevision}`).join(" ")} up to ${upTo}`);
            if (words.includes("throws")) throw new Error("a sink that throws");
          },
          onProgress: (upTo) => lines.push(`  ${name}: progress ${upTo}`),
          onClosed: (reason) =>
            lines.push(`  ${name}: closed, ${reason?.type} ${reason?.compactRevision || ""}`.trimEnd()),
        },
      );
      handles.set(count, handle);
    } else if (command === "cancel") {
      handles.get(id)!.cancel();
    } else if (command === "close") {
      client.close(new StorageError("Closed", "the storage is closed"));
    } else if (command === "up") {
      calls?.onOpen({ send: (request) => note(WireWatchRequest.decode(WireWatchRequest.encode(request))) });
    } else if (command === "down") {
      calls?.onEnd(new RpcError("Unavailable", "cut"));
    } else if (command === "later") {
      await world.advance(5_000);
    } else if (command === "wait") {
      await world.advance(Number(words[0]));
    } else if (command === "created") {
      answer({ header, watchId: id, created: true });
    } else if (command === "events") {
      const isFragment = words.at(-1) === "…";
      const events = words.slice(2, isFragment ? -1 : undefined).map((modRevision) => ({
        kv: { key: "a", modRevision: Number(modRevision), createRevision: 1, version: 1 },
      }));
      answer({ header, watchId: id, events, fragment: isFragment });
    } else if (command === "progress") {
      answer({ header, watchId: -1 });
    } else if (command === "compacted") {
      answer({ header, watchId: id, canceled: true, compactRevision: Number(words[1]) });
    } else if (command === "refused") {
      answer({ header, watchId: -1, created: true, canceled: true, cancelReason: "permission denied" });
    } else if (command === "canceled") {
      answer({ header, watchId: id, canceled: true });
    } else {
      throw new Error(`unknown command ${command}`);
    }
  }
  return `\n${lines.join("\n")}\n`;
}

async function check(transcript: string): Promise<void> {
  const lines = transcript.split("\n").map((line) => line.replace(/^ {6}/, ""));
  const script = lines.filter((line) => line !== "" && !line.startsWith(" ")).join("\n");
  expect(await play(script)).toBe(`${lines.join("\n").trimEnd()}\n`);
}

describe("watch client", () => {
  test("all watches share one gRPC stream; a watch without a start revision begins after the latest known revision", () =>
    check(`
      watch a
        > open
      watch b-c from 3
      up
        > create 1 a from 2
        > create 2 b-c from 3
      created 1 @7
      created 2 @7
      watch c
        > create 3 c from 8
      events 1 @9 8 9
        watch 1: a@8 a@9 up to 9
      cancel 1
        > cancel 1
      events 1 @10 10
      canceled 1
      cancel 3
        > cancel 3
      cancel 2
        > give up
      `));

  test("after a stream failure, watches resume from their last revision without duplicate events", () =>
    check(`
      watch a from 2
        > open
      up
        > create 1 a from 2
      created 1 @5
      events 1 @5 2 3
        watch 1: a@2 a@3 up to 3
      down
      wait 20
        > open
      events 1 @5 4
        watch 1: a@4 up to 4
      up
        > create 1 a from 5
      created 1 @6
      events 1 @6 3 4 5 6
        watch 1: a@5 a@6 up to 6
      `));

  test("the resume revision comes from events, not from the response header", () =>
    check(`
      watch a from 2
        > open
      up
        > create 1 a from 2
      created 1 @900
      events 1 @900 2 3
        watch 1: a@2 a@3 up to 3
      down
      wait 20
        > open
      up
        > create 1 a from 4
      `));

  test("fragments are reassembled; an incomplete response is dropped when the stream fails", () =>
    check(`
      watch a from 2
        > open
      up
        > create 1 a from 2
      created 1 @3
      events 1 @3 2 …
      events 1 @3 2 3
        watch 1: a@2 a@2 a@3 up to 3
      events 1 @4 4 …
      down
      wait 20
        > open
      up
        > create 1 a from 4
      created 1 @4
      events 1 @4 4 4
        watch 1: a@4 a@4 up to 4
      `));

  test("periodic progress notifications reach idle watches that requested them, and advance all resume revisions", () =>
    check(`
      watch a progress
        > open
      watch b
      up
        > create 1 a from 2
        > create 2 b from 2
      created 1 @1
      created 2 @1
      later
        > progress?
      progress @40
        watch 1: progress 40
      events 1 @41 41
        watch 1: a@41 up to 41
      later
        > progress?
      progress @50
      later
        > progress?
      progress @60
        watch 1: progress 60
      down
      wait 20
        > open
      up
        > create 1 a from 61
        > create 2 b from 61
      `));

  test("a progress notification does not apply to a watch that was not confirmed before the request", () =>
    check(`
      watch a
        > open
      up
        > create 1 a from 2
      created 1 @9
      later
        > progress?
      watch b from 3 progress
        > create 2 b from 3
      created 2 @9
      progress @9
      down
      wait 20
        > open
      up
        > create 1 a from 10
        > create 2 b from 3
      `));

  test("compaction ends a watch with the compact revision; a rejection ends the oldest unconfirmed watch", () =>
    check(`
      watch a from 2
        > open
      watch b
      watch c
      up
        > create 1 a from 2
        > create 2 b from 2
        > create 3 c from 2
      created 1 @9
      compacted 1 7
        > cancel 1
        watch 1: closed, Compacted 7
      refused
        > cancel 2
        watch 2: closed, Closed
      created 3 @9
      `));

  test("the client reopens the stream if the server cancels a watch", () =>
    check(`
      watch a
        > open
      up
        > create 1 a from 2
      created 1 @1
      canceled 1
        > give up
      wait 20
        > open
      `));

  test("the backoff grows when a server closes every stream", () =>
    check(`
      watch a
        > open
      down
      wait 40
        > open
      down
      wait 39
      wait 41
        > open
      down
      wait 79
      wait 81
        > open
      `));

  test("a watch whose sink throws is closed; an empty key range has no events; closing ends all watches", () =>
    check(`
      watch c-b
      watch a throws
        > open
      watch a
      up
        > create 2 a from 2
        > create 3 a from 2
      events 2 @2 2
        watch 2: a@2 up to 2
        > cancel 2
        watch 2: closed, Closed
      events 3 @2 2
        watch 3: a@2 up to 2
      close
        > give up
        watch 3: closed, Closed
      `));
});
