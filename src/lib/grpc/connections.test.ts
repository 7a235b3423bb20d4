/** Tests kubun's gRPC client and server against each other in memory, and against grpc-js over sockets. */
import { afterAll, describe, expect, test } from "bun:test";
import * as grpc from "@grpc/grpc-js";
import { createSystemWorld } from "#lib/base/io.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { ClientConnection } from "./client-connection.ts";
import type { ClientMethod } from "./client-connection.ts";
import { connectGrpc } from "./sockets/connect.ts";
import { writeMessagePrefix } from "./message-buffer.ts";
import { streamMethod, unaryMethod } from "./method.ts";
import type { GrpcMethod, ServerCall } from "./method.ts";
import { listenGrpc } from "./sockets/listen.ts";
import { bytes, int, message } from "./proto.ts";
import type { MessageOf } from "./proto.ts";
import { ServerConnection } from "./server-connection.ts";
import { grpcCodes, RpcError } from "./status.ts";

const Number_ = message({ value: int(1), padding: bytes(2) });
type Number_ = MessageOf<typeof Number_>;
const callable = (path: string): ClientMethod<Number_, Number_> => ({ path, request: Number_, response: Number_ });
const double = callable("/test.T/Double");
const fail = callable("/test.T/Fail");
const sum = callable("/test.T/Sum");
const flood = callable("/test.T/Flood");
const absent = callable("/test.T/Absent");

interface Release {
  readonly resolve: () => void;
}

function createMethods(): {
  readonly methods: Map<string, GrpcMethod>;
  readonly held: Release[];
  readonly seen: string[];
} {
  const held: Release[] = [];
  const seen: string[] = [];
  const methods = new Map<string, GrpcMethod>([
    [double.path, unaryMethod(Number_, Number_, ({ value, padding }) => ({ value: value * 2, padding }))],
    [
      fail.path,
      unaryMethod(Number_, Number_, async ({ value }) => {
        if (value === 0) throw new Error("a bug");
        throw new RpcError("OutOfRange", `über ${value}%`);
      }),
    ],
    [
      // Blocks on each message until released, then responds with the running sum.
      sum.path,
      streamMethod(Number_, Number_, (call) => {
        let total = 0;
        return {
          onMessage: async ({ value }) => {
            seen.push(`got ${value}`);
            await new Promise<void>((resolve) => held.push({ resolve }));
            call.send({ value: (total += value) });
          },
          onEnd: () => {
            seen.push("end");
            call.end();
          },
          onDrained: () => {},
          onClosed: () => void seen.push("closed"),
        };
      }),
    ],
    [
      // Sends the requested number of responses, as fast as the client reads them.
      flood.path,
      streamMethod(Number_, Number_, (call: ServerCall<Number_>) => {
        let left = 0;
        const pump = (): void => {
          for (; left > 0 && call.queuedBytes === 0; left--)
            call.send({ value: left, padding: new Uint8Array(10_000) });
          if (left === 0) call.end();
        };
        return {
          onMessage: ({ value }) => {
            left = value;
            pump();
          },
          onEnd: () => {},
          onDrained: pump,
          onClosed: () => void seen.push("closed"),
        };
      }),
    ],
  ]);
  return { methods, held, seen };
}

/** Connects a client and a server in memory. `flow` transfers the bytes. */
function createPair(http2 = {}) {
  const { methods, held, seen } = createMethods();
  const world = createFakeWorld();
  const server = new ServerConnection({
    methods,
    log: world.log,
    onOutput: () => {},
    messageBytesMax: 3_000_000,
    http2,
  });
  const errors: string[] = [];
  const client = new ClientConnection({
    authority: "test",
    scheme: "http",
    onOutput: () => {},
    onGoAway: () => void errors.push("go away"),
    onError: (error) => void errors.push(error.message),
  });
  const flow = (): void => {
    for (let isMoving = true; isMoving;) {
      isMoving = false;
      for (const [from, to] of [
        [client, server],
        [server, client],
      ] as const) {
        const output = from.output.slice();
        if (output.length === 0) continue;
        isMoving = true;
        from.sent(output.length);
        to.receive(output);
      }
    }
  };
  const settle = async (): Promise<void> => {
    for (let i = 0; i < 20; i++) {
      flow();
      await Promise.resolve();
    }
  };
  const ask = async (method: ClientMethod<Number_, Number_>, request: Partial<Number_>): Promise<string | number> => {
    let answer: string | number = "no answer";
    client.unary(method, request, (error, response) => {
      answer = error === undefined ? response!.value : `${error.code}: ${error.message}`;
    });
    await settle();
    return answer;
  };
  const open = (method: ClientMethod<Number_, Number_>) => {
    const lines: (string | number)[] = [];
    const call = client.call(method, {
      onMessage: ({ value }) => lines.push(value),
      onEnd: (error) => lines.push(error === undefined ? "ok" : `${error.code}: ${error.message}`),
    });
    return { call, lines };
  };
  return { client, server, world, flow, settle, ask, open, held, seen, errors };
}

describe("client and server", () => {
  test("unary calls handle responses, arbitrary error messages, handler bugs and unknown methods", async () => {
    const { ask, world } = createPair();
    expect(await ask(double, { value: 21 })).toBe(42);
    expect(await ask(fail, { value: 7 })).toBe("OutOfRange: über 7%");
    expect(await ask(fail, { value: 0 })).toBe("Internal: internal error");
    expect(world.logs.map(({ message: text }) => text)).toEqual(["a gRPC call failed"]);
    expect(await ask(absent, {})).toBe("Unimplemented: unknown method Absent for service test.T");
    expect(await ask(double, { value: 1, padding: new Uint8Array(2_999_900) })).toBe(2);
    expect(await ask(double, { padding: new Uint8Array(3_000_000) })).toContain(
      "ResourceExhausted: message of 3000005",
    );
  });

  test("a message that cannot be encoded fails immediately and does not leak the call", async () => {
    const { client, ask } = createPair();
    expect(() => client.unary(double, { value: 0.5 }, () => {})).toThrow("safe integer");
    expect(client.callCount).toBe(0);
    expect(await ask(double, { value: 1 })).toBe(2);
  });

  test("a stream's messages are delivered one at a time", async () => {
    const { open, settle, held, seen } = createPair();
    const { call, lines } = open(sum);
    for (const value of [1, 2, 3]) call.send({ value });
    call.end();
    await settle();
    expect(seen).toEqual(["got 1"]);
    for (let i = 0; i < 3; i++) {
      held[i]!.resolve();
      await settle();
    }
    expect([lines, seen]).toEqual([
      [1, 3, 6, "ok"],
      ["got 1", "got 2", "got 3", "end", "closed"],
    ]);
  });

  test("a busy handler applies backpressure only to its own call", async () => {
    const { client, open, settle, held, seen, ask } = createPair();
    const { call } = open(sum);
    const padding = new Uint8Array(100_000);
    for (let i = 0; i < 30; i++) call.send({ value: 1, padding });
    await settle();
    // The 1 MiB window, plus the data already delivered.
    expect(seen).toEqual(["got 1"]);
    expect(client.output.length).toBe(0);
    expect(await ask(double, { value: 2 })).toBe(4);
    for (let i = 0; i < 30; i++) {
      held[i]!.resolve();
      await settle();
    }
    expect(seen).toHaveLength(30);
  });

  test("canceling a call closes its handler", async () => {
    const { open, settle, seen, server } = createPair();
    const { call, lines } = open(sum);
    call.send({ value: 1 });
    await settle();
    call.cancel();
    call.cancel();
    await settle();
    expect([seen, lines, server.isIdle]).toEqual([["got 1", "closed"], [], true]);
  });

  test("flow control delivers all messages with bounded buffering", async () => {
    const { open, settle } = createPair();
    const { call, lines } = open(flood);
    call.send({ value: 500 });
    await settle();
    expect(lines).toHaveLength(501);
    expect(lines.at(-1)).toBe("ok");
  });

  test("calls beyond the server's stream limit are queued", async () => {
    const { open, settle, held, client } = createPair({ streamsMax: 2 });
    // The limit is known once the server's settings arrive.
    await settle();
    const calls = [1, 2, 3].map((value) => {
      const opened = open(sum);
      opened.call.send({ value });
      opened.call.end();
      return opened;
    });
    await settle();
    expect([held.length, client.callCount]).toEqual([2, 3]);
    held[0]!.resolve();
    await settle();
    expect(held).toHaveLength(3);
    for (const { resolve } of held) resolve();
    await settle();
    expect(calls.map(({ lines }) => lines)).toEqual([
      [1, "ok"],
      [2, "ok"],
      [3, "ok"],
    ]);
  });

  test("shutdown ends streams, finishes unary calls and rejects new calls", async () => {
    const { open, server, settle, errors, ask } = createPair();
    const { call, lines } = open(sum);
    call.send({ value: 1 });
    await settle();
    server.shutDown(new RpcError("Unavailable", "the server is stopping"));
    await settle();
    expect([lines, errors, server.isOver]).toEqual([["Unavailable: the server is stopping"], ["go away"], true]);
    expect(await ask(double, { value: 1 })).toBe("no answer");
  });

  test("a failed connection reports for each call whether it was sent", async () => {
    const { client, settle } = createPair({ streamsMax: 1 });
    await settle();
    const ends: string[] = [];
    for (const name of ["first", "second"]) {
      const call = client.call(sum, {
        onMessage: () => {},
        onEnd: (error) => ends.push(`${name} ${error?.code} ${error?.isUnsent ? "unsent" : "sent"}`),
      });
      call.send({ value: 1 });
    }
    await settle();
    client.fail(new Error("cut"));
    client.unary(double, { value: 1 }, (error) => ends.push(`third ${error?.code} ${error?.isUnsent ? "unsent" : ""}`));
    await settle();
    expect(ends).toEqual(["second Unavailable unsent", "first Unavailable sent", "third Unavailable unsent"]);
  });

  test("rapid resets cannot start more handlers than the stream limit", async () => {
    let running = 0;
    const never = unaryMethod(Number_, Number_, () => {
      running++;
      return new Promise(() => {});
    });
    const log = createFakeWorld().log;
    const methods = new Map([[double.path, never]]);
    const server = new ServerConnection({ methods, log, onOutput: () => {}, http2: { streamsMax: 10 } });
    const ignore = (): void => {};
    const events = { onOutput: ignore, onGoAway: ignore, onError: ignore };
    const client = new ClientConnection({ authority: "test", scheme: "http", ...events });
    for (let i = 0; i < 100; i++) {
      const cancel = client.unary(double, { value: i }, ignore);
      cancel();
      server.receive(client.output.slice());
      client.sent(client.output.length);
    }
    expect(running).toBeLessThanOrEqual(10);
  });
});

describe("grpc-js", () => {
  const world = createSystemWorld({ level: "error" });
  const identity = (value: Buffer): Buffer => value;
  const definition = (path: string, isStream: boolean): grpc.MethodDefinition<Buffer, Buffer> => ({
    path,
    requestStream: isStream,
    responseStream: isStream,
    requestSerialize: identity,
    requestDeserialize: identity,
    responseSerialize: identity,
    responseDeserialize: identity,
  });
  const encode = (value: Partial<Number_>): Buffer => Buffer.from(Number_.encode(value));
  const cleanups: (() => unknown)[] = [];
  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  test("works as a client of our server, with unary calls, errors, large messages and streams", async () => {
    const { methods, held, seen } = createMethods();
    const server = listenGrpc({ address: "127.0.0.1", port: 0, tls: undefined, methods, log: world.log });
    cleanups.push(() => server.close());
    const client = new grpc.Client(`127.0.0.1:${server.port}`, grpc.credentials.createInsecure(), {
      "grpc.max_receive_message_length": -1,
    });
    cleanups.push(() => client.close());
    const ask = (path: string, request: Partial<Number_>) =>
      new Promise<Number_ | grpc.ServiceError>((resolve) => {
        client.makeUnaryRequest(path, identity, identity, encode(request), (error, response) =>
          resolve(error ?? Number_.decode(response!)),
        );
      });
    expect(await ask(double.path, { value: 21 })).toMatchObject({ value: 42 });
    expect(await ask(fail.path, { value: 7 })).toMatchObject({ code: grpcCodes.OutOfRange, details: "über 7%" });
    expect(await ask(absent.path, {})).toMatchObject({ code: grpcCodes.Unimplemented });
    const padding = new Uint8Array(5_000_000).fill(9);
    expect(await ask(double.path, { value: 1, padding })).toEqual({ value: 2, padding });
    const call = client.makeBidiStreamRequest(sum.path, identity, identity);
    const answers: number[] = [];
    call.on("data", (data: Buffer) => answers.push(Number_.decode(data).value));
    const ended = new Promise<grpc.StatusObject>((resolve) => void call.on("status", resolve));
    for (const value of [1, 2, 3]) call.write(encode({ value }));
    call.end();
    while (answers.length < 3) {
      held.shift()?.resolve();
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect([answers, (await ended).code]).toEqual([[1, 3, 6], 0]);
    expect(seen.at(-1)).toBe("closed");
    const flooding = client.makeServerStreamRequest(flood.path, identity, identity, encode({ value: 2_000 }));
    let count = 0;
    for await (const _ of flooding) count++;
    expect(count).toBe(2_000);
  });

  test("works as a server for our client, with unary calls, errors, large messages and streams", async () => {
    const server = new grpc.Server({ "grpc.max_receive_message_length": -1 });
    cleanups.push(() => server.forceShutdown());
    server.addService(
      { double: definition(double.path, false), fail: definition(fail.path, false), sum: definition(sum.path, true) },
      {
        double: (call: grpc.ServerUnaryCall<Buffer, Buffer>, done: grpc.sendUnaryData<Buffer>) => {
          const { value, padding } = Number_.decode(call.request);
          done(null, encode({ value: value * 2, padding }));
        },
        fail: (_: unknown, done: grpc.sendUnaryData<Buffer>) =>
          done({ code: grpcCodes.OutOfRange, details: "über 7%" }),
        sum: (call: grpc.ServerDuplexStream<Buffer, Buffer>) => {
          let total = 0;
          call.on("data", (data: Buffer) => call.write(encode({ value: (total += Number_.decode(data).value) })));
          call.on("end", () => call.end());
        },
      },
    );
    const port = await new Promise<number>((resolve, reject) => {
      const done = (error: Error | null, bound: number): void => (error === null ? resolve(bound) : reject(error));
      server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), done);
    });
    const onClosed = (): void => {};
    const client = await connectGrpc({ world, hostname: "127.0.0.1", port, tls: undefined, onClosed });
    cleanups.push(() => client.close());
    const ask = (method: ClientMethod<Number_, Number_>, request: Partial<Number_>) =>
      new Promise<Number_ | RpcError>(
        (resolve) => void client.unary(method, request, (error, response) => resolve(error ?? response!)),
      );
    expect(await ask(double, { value: 21 })).toMatchObject({ value: 42 });
    expect(await ask(fail, {})).toMatchObject({ code: "OutOfRange", message: "über 7%" });
    expect(await ask(absent, {})).toMatchObject({ code: "Unimplemented" });
    const padding = new Uint8Array(5_000_000).fill(9);
    expect(await ask(double, { value: 1, padding })).toEqual({ value: 2, padding });
    const answers = await new Promise<(number | RpcError | undefined)[]>((resolve) => {
      const lines: (number | RpcError | undefined)[] = [];
      const call = client.call(sum, {
        onMessage: ({ value }) => lines.push(value),
        onEnd: (error) => {
          lines.push(error);
          resolve(lines);
        },
      });
      for (const value of [1, 2, 3]) call.send({ value });
      call.end();
    });
    expect(answers).toEqual([1, 3, 6, undefined]);
  });
});

test("reassembles a message split into chunks of any size", () => {
  const { client, server } = createPair();
  const answers: number[] = [];
  client.unary(double, { value: 5, padding: new Uint8Array(300) }, (_, response) => answers.push(response!.value));
  const output = client.output.slice();
  client.sent(output.length);
  for (const byte of output) server.receive(Uint8Array.of(byte));
  const answer = server.output.slice();
  server.sent(answer.length);
  for (const byte of answer) client.receive(Uint8Array.of(byte));
  expect(answers).toEqual([10]);
  expect(writeMessagePrefix(Number_.encode({ value: 1 }, 5))).toEqual(Uint8Array.of(0, 0, 0, 0, 2, 8, 1));
});
