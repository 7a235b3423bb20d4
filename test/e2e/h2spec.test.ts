/** Runs h2spec (RFC 9113, RFC 7541) against both ports that serve HTTP/2 to clients. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { builtGoModule } from "#scripts/go-binaries.ts";
import { sendRawRequest } from "../integration/ingress/raw-http.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason, run } from "./harness.ts";
import { buildAgentImage } from "./images.ts";

const directory = builtGoModule("h2spec");

describe.skipIf(cannotRun(skipReason, !directory && "h2spec could not be built"))("h2spec", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await buildAgentImage(cluster);
    await cluster.must(["apply", "-f", "examples/web.yaml"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=120s"]);
    await cluster.must(["create", "ingress", "web", "--default-backend=web:80"]);
    await eventually("an answer", async () => (await sendRawRequest(443, { tls: {} })).status === 200);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  test.each([
    ["the Ingress", "443", "/"],
    ["the API server", "6443", "/version"],
  ])("passes all cases at %s", async (_, port, path) => {
    const flags = ["--tls", "--insecure", "--strict", "--timeout", "10", "--port", port, "--path", path];
    const { stdout } = await run([join(directory!, "h2spec"), ...flags]);
    const summary = stdout.slice(stdout.search(/^(Failures|Finished)/m));
    expect(summary).toMatch(/^Finished.*\n(\d+) tests, \1 passed, 0 skipped, 0 failed/);
  });
});
