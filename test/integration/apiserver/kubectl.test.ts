/** Runs stock kubectl against the server, if it is installed. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { deployment } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";
import { type Kubectl, kubectls, openKubectl } from "./kubectl.ts";
import { cannotRun } from "../../support/skip.ts";

let api: TestServer;
let client: Kubectl;

beforeAll(async () => {
  api = await startServer({ admitsPods: true });
  client = await openKubectl(api);
  writeFileSync(join(client.directory, "web.json"), JSON.stringify(deployment("web", 2)));
});

afterAll(async () => {
  await client[Symbol.asyncDispose]();
  await api[Symbol.asyncDispose]();
});

test.skipIf(cannotRun(kubectls.length === 0 && "kubectl is not downloaded")).each(kubectls)(
  "%s creates, updates, gets and deletes objects",
  async (kubectl) => {
    const run = (...args: string[]) => client.run(kubectl, ...args);
    expect(await run("apply", "-f", "web.json")).toEqual({ code: 0, out: "deployment.apps/web created" });
    expect(await run("apply", "-f", "web.json")).toEqual({ code: 0, out: "deployment.apps/web unchanged" });
    expect(await run("scale", "deployment/web", "--replicas=3", "--current-replicas=2")).toMatchObject({ code: 0 });
    expect((await run("get", "deployment", "web", "-o", "jsonpath={.spec.replicas}")).out).toBe("3");
    expect((await run("get", "deployments")).out.split("\n")[0].split(/\s+/)).toEqual([
      "NAME",
      "READY",
      "UP-TO-DATE",
      "AVAILABLE",
      "AGE",
    ]);
    expect((await run("create", "configmap", "c", "--from-literal=a=b")).out).toBe("configmap/c created");
    expect((await run("expose", "deployment/web", "--port=80")).out).toBe("service/web exposed");
    expect((await run("auth", "can-i", "create", "pods")).out).toEndWith("yes");
    expect((await run("explain", "deployment.spec.replicas")).out).toContain("FIELD: replicas <integer>");
    expect((await run("wait", "--for=jsonpath={.spec.replicas}=3", "deployment/web", "--timeout=20s")).out).toContain(
      "condition met",
    );
    expect((await run("rollout", "status", "deployment/web", "--timeout=1s")).out).toContain(
      "error: timed out waiting for the condition",
    );
    expect((await run("create", "configmap", "c", "--from-literal=a=b")).out).toContain(
      'configmaps "c" already exists',
    );
    expect((await run("delete", "deployment/web", "service/web", "configmap/c")).code).toBe(0);
    expect((await run("get", "configmap", "c")).out).toContain(
      'Error from server (NotFound): configmaps "c" not found',
    );
  },
);
