import { expect, test } from "bun:test";
import { PassThrough } from "node:stream";
import type Docker from "dockerode";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { DockerContainers } from "./containers.ts";

test("a persistent Docker daemon outage is reported until the daemon recovers", async () => {
  const world = createFakeWorld();
  let events: PassThrough | undefined = new PassThrough();
  const daemon = {
    getEvents: async () => events ?? Promise.reject(new Error("refused")),
    listContainers: async () => [],
  };
  const containers = new DockerContainers(world, async () => daemon as unknown as Docker, "owner");
  const reported: (string | undefined)[] = [];
  containers.onChange(() => void reported.push(containers.problem));
  await containers.follow();
  events.emit("end");
  events = undefined;
  await world.advance(20_000);
  expect(reported).toEqual([]);
  await world.advance(20_000);
  events = new PassThrough();
  await world.advance(1_000);
  expect(reported).toEqual(["container runtime is down: refused", undefined]);
  containers.close();
});
