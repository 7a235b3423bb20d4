/** A release succeeds only if its routes answer through the real proxy, and its outcome can be recorded. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import { mustRun } from "#scripts/run.ts";
import { agentPath, Cluster, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { writeBusyboxImages } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("a release", () => {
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

  test.concurrent("an outcome that cannot be recorded is a problem until its cause is fixed", async () => {
    const { validatingAdmissionPolicies: policies, validatingAdmissionPolicyBindings: bindings } = resourceReferences;
    const rule = { apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE" as const], resources: ["configmaps"] };
    const validations = [{ expression: 'object.metadata.namespace != "frozen"', message: "no edits" }];
    const metadata = { name: "freeze" };
    await cluster.client.create(policies, {
      metadata,
      spec: { matchConstraints: { resourceRules: [rule] }, validations },
    });
    await cluster.client.create(bindings, { metadata, spec: { policyName: "freeze", validationActions: ["Deny"] } });
    const ended = release("frozen", "exposing:1", {});
    const isReported = async () =>
      /cannot record the outcome of a release of frozen.*no edits/.test(
        (await cluster.cli(["status", "-o", "json"])).stdout,
      );
    await eventually("status has the problem", isReported, 90_000, 2000);
    await cluster.client.delete(bindings, metadata);
    expect(await ended).toMatchObject({ status: "Succeeded" });
    await eventually("the problem is gone", async () => !(await isReported()), 60_000, 2000);
  });
});
