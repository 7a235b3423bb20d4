/** Makes slow calls to a Go gRPC server, which closes connections that ping too often. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import type { Clock } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { callUnixGrpc, connectGrpc, message } from "#lib/grpc/index.ts";
import { CriConnection } from "#node/runtime/cri/connection.ts";
import { builtGoBinary } from "#scripts/go-binaries.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";

const binary = builtGoBinary("slow-server");
const method = { path: "/csi.v1.Node/NodePublishVolume", request: message({}), response: message({}) };

/** The client's timers run five times as fast, so the server's 16 s are 80 s for the client. */
const system = createSystemWorld({ level: "error" }).clock;
const clock: Clock = { ...system, after: (ms, action) => system.after(ms / 5, action) };
const delay = "16s";
const timeoutMs = 600_000;

describe.skipIf(cannotRun(!binary && "slow-server is not built"))("an 80 s gRPC call", () => {
  const path = join(testDirectory(), "slow.sock");
  let server: Bun.Subprocess<"ignore", "pipe">;
  let port: number;

  beforeAll(async () => {
    server = Bun.spawn([binary!, path, delay]);
    port = Number(new TextDecoder().decode((await server.stdout.getReader().read()).value));
  });
  afterAll(() => server.kill());

  test.concurrent(
    "is canceled if keepalive pings exceed the server's limit",
    async () => {
      const address = { hostname: "127.0.0.1", port, tls: undefined };
      const connection = await connectGrpc({ world: { clock }, ...address, onClosed: () => undefined });
      const error = await new Promise((resolve) => connection.unary(method, {}, resolve));
      connection.close();
      expect(error).toBeInstanceOf(Error);
    },
    timeoutMs,
  );

  test.concurrent(
    "succeeds against a CSI driver, a device plugin or a KMS plugin",
    async () => {
      expect(await callUnixGrpc({ clock }, { path, timeoutMs }, method, {})).toEqual({});
    },
    timeoutMs,
  );

  test.concurrent(
    "succeeds against a CRI runtime",
    async () => {
      const connection = new CriConnection(clock, path);
      expect(await connection.call(method, {}, { timeoutMs })).toEqual({});
      await connection.close();
    },
    timeoutMs,
  );
});
