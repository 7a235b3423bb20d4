import { expect, test } from "bun:test";
import { BufferedWriter } from "./buffered-writer.ts";
import { SocketWriter } from "./socket-writer.ts";

const bytes = (text: string) => Buffer.from(text);

/** A socket that accepts `capacity` more bytes, and fails writes if `capacity` is negative. */
function fakeSocket(capacity: number) {
  const calls: string[] = [];
  const terminated = Promise.withResolvers<void>();
  const socket = {
    capacity,
    calls,
    terminated: terminated.promise,
    write(chunk: unknown): number {
      if (socket.capacity < 0) return -1;
      const taken = Buffer.from(chunk as Uint8Array).subarray(0, socket.capacity);
      socket.capacity -= taken.length;
      calls.push(`write ${taken}`);
      return taken.length;
    },
    end: () => calls.push("end"),
    pause: () => void calls.push("pause"),
    resume: () => void calls.push("resume"),
    terminate() {
      calls.push("terminate");
      terminated.resolve();
    },
  };
  return socket;
}

function start(text: string, capacity: number, lingerMs = 60_000) {
  const socket = fakeSocket(capacity);
  const source = {
    output: bytes(text) as Uint8Array,
    isOver: false,
    isPaused: false,
    sent: (count: number): void => {
      source.output = source.output.subarray(count);
    },
  };
  const writer = new SocketWriter(source, { lingerMs });
  writer.open(socket);
  return { socket, source, writer };
}

test("after a short write, the remaining bytes and the close are deferred until drain", () => {
  const { socket, source, writer } = start("abcde", 2);
  source.isOver = true;
  writer.flush();
  socket.capacity = 10;
  writer.flush();
  expect(socket.calls).toEqual(["write ab"]);
  writer.drained();
  writer.flush();
  writer.closed();
  expect(socket.calls).toEqual(["write ab", "write cde", "end"]);
  expect(writer.writtenBytes).toBe(5);
});

test("a paused socket is resumed before it is ended, and terminated if the peer does not close", async () => {
  const { socket, source, writer } = start("", 0, 1);
  source.isPaused = true;
  writer.flush();
  source.isOver = true;
  writer.flush();
  await socket.terminated;
  expect(socket.calls).toEqual(["pause", "resume", "end", "terminate"]);
});

test("flushes are coalesced, and skipped on a closed socket", () => {
  const { socket, source, writer } = start("a", 10);
  const deferred: (() => void)[] = [];
  writer.schedule((flush) => deferred.push(flush));
  writer.schedule((flush) => deferred.push(flush));
  expect(deferred).toHaveLength(1);
  writer.closed();
  source.isOver = true;
  deferred[0]!();
  expect(socket.calls).toEqual([]);
});

test("a socket is terminated after a failed write", () => {
  const { socket, writer } = start("a", -1);
  writer.flush();
  expect(socket.calls).toEqual(["terminate"]);
});

test("after a failed write, a buffered writer leaves the socket open for its unread input", () => {
  const socket = fakeSocket(-1);
  const writer = new BufferedWriter(socket);
  writer.write(bytes("a"));
  expect([socket.calls, writer.isClosed, writer.queuedBytes]).toEqual([[], true, 0]);
});

test("a buffered writer copies queued bytes, and reports when it is full and drained", async () => {
  const socket = fakeSocket(1);
  const { calls } = socket;
  const writer = new BufferedWriter(socket, {
    onFull: () => calls.push("full"),
    onDrained: () => calls.push("drained"),
  });
  const reused = bytes("ab");
  writer.write(reused);
  writer.write(reused.fill("c"));
  reused.fill("x");
  expect(writer.queuedBytes).toBe(3);
  const drained = writer.whenDrained();
  socket.capacity = 10;
  writer.drained();
  await drained;
  expect(calls).toEqual(["write a", "full", "write b", "write cc", "drained"]);
});

test("a buffered writer flushes its queue before ending, and ignores writes after `end`", () => {
  const socket = fakeSocket(1);
  const writer = new BufferedWriter(socket);
  writer.write(bytes("ab"));
  writer.end();
  writer.write(bytes("late"));
  socket.capacity = 10;
  writer.drained();
  expect(socket.calls).toEqual(["write a", "write b", "end"]);
});

test("closing discards queued bytes and resolves whenDrained", async () => {
  const writer = new BufferedWriter(fakeSocket(0));
  writer.write(bytes("ab"));
  const drained = writer.whenDrained();
  expect(drained).toBeDefined();
  writer.closed();
  await drained;
  expect(writer.queuedBytes).toBe(0);
});
