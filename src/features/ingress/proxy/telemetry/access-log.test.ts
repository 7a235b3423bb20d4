import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { AccessLog } from "./access-log.ts";
import type { RequestRecord } from "./recorded-stream.ts";

const record = (target: string): RequestRecord => ({
  head: { method: "GET", authority: "a.test", target, headers: [["user-agent", '"\\']], hasBody: false },
  clientAddress: "192.0.2.1",
  owner: "Ingress n/web",
  endpoint: { address: "10.42.0.2", port: 80, local: true },
  status: 200,
  receivedBytes: 0,
  sentBytes: 5,
  durationMs: 1.234,
});

test("an access log line is JSON, and omits the query string", async () => {
  const lines: string[] = [];
  const log = new AccessLog(createFakeWorld(), {
    write: async (more) => void lines.push(...more),
    close: async () => {},
  });
  log.add(record("/a?token=secret"));
  await log.close();
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    {
      time: expect.any(String),
      client: "192.0.2.1",
      method: "GET",
      host: "a.test",
      path: "/a",
      status: 200,
      durationMs: 1.2,
      receivedBytes: 0,
      sentBytes: 5,
      route: "Ingress n/web",
      endpoint: "10.42.0.2:80",
      userAgent: '"\\',
    },
  ]);
});

test("while a write hangs, only a few megabytes are buffered, and they are written afterwards", async () => {
  const world = createFakeWorld();
  const disk = Promise.withResolvers<void>();
  const batches: number[] = [];
  const log = new AccessLog(world, {
    write: ({ length }) => {
      batches.push(length);
      return disk.promise;
    },
    close: async () => {},
  });
  log.add(record("/"));
  await world.advance(1_000);
  for (let count = 0; count < 100; count++) log.add(record(`/${"x".repeat(1024 * 1024)}`));
  await world.advance(1_000);
  expect(batches).toEqual([1]);
  disk.resolve();
  await world.advance(1_000);
  await world.advance(1_000);
  expect(batches).toEqual([1, 8]);
});
