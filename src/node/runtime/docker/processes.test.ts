import { expect, test } from "bun:test";
import { PassThrough } from "node:stream";
import type Docker from "dockerode";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { execInContainer } from "./processes.ts";

test("an exec that the daemon has not started yet does not count as failed", async () => {
  const world = createFakeWorld();
  const early = [{ Pid: 0, Running: false, ExitCode: null }];
  const process = {
    start: async () => new PassThrough().end("output"),
    inspect: async () => early.shift() ?? { Pid: 7, Running: false, ExitCode: 0 },
  };
  const container = { exec: async () => process } as unknown as Docker.Container;
  const starting = execInContainer(container, { command: ["true"], tty: true, stdin: false }, world.clock);
  const [session] = await Promise.all([starting, world.advance(100)]);
  expect([await new Response(session.stdout).text(), await session.exited]).toEqual(["output", 0]);
});
