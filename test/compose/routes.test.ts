/** A release succeeds only if its routes answer through the real proxy. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { agentPath, Cluster, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { writeBusyboxImages } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("the routes of a release", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    const [archive] = await Promise.all([writeBusyboxImages(testDirectory()), cluster.start()]);
    await mustRun([agentPath, "image", "load", archive, "--data-dir", cluster.dataDirectory]);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  /** Returns the release that `up -d` has started, once it has ended. */
  async function release(name: string, image: string, route: object, more: object = {}) {
    const file = join(testDirectory(), `${name}.yaml`);
    const web = { image, restart: "always", "x-kubun": { host: `${name}.localhost`, ...route }, ...more };
    await Bun.write(file, JSON.stringify({ name, services: { web } }));
    expect(await cluster.cli(["compose", "-f", file, "up", "-d"])).toMatchObject({ code: 0 });
    const ended = async () => {
      const [first] = JSON.parse((await cluster.cli(["compose", "-p", name, "history", "-o", "json"])).stdout);
      return first.status !== "Deploying" && first;
    };
    return eventually("the release has ended", ended, 180_000, 2000);
  }

  test.concurrent("a route without a port uses the image's only EXPOSE", async () => {
    expect(await release("exposed", "exposing:1", {})).toMatchObject({ status: "Succeeded" });
  });

  test.concurrent("the application's own 404 is an answer", async () => {
    const command = ["sh", "-c", "mkdir /tmp/empty; exec httpd -f -p 80 -h /tmp/empty"];
    expect(await release("empty", "server:1", {}, { command, init: true })).toMatchObject({ status: "Succeeded" });
  });

  test.concurrent("a healthy service fails if its route leads to a closed port", async () => {
    const healthcheck = { test: "true", interval: "1s" };
    expect(await release("closed", "server:1", { port: 81 }, { healthcheck })).toMatchObject({
      status: "Failed",
      message: expect.stringContaining("https://closed.localhost/ answers with 503"),
    });
  });
});
