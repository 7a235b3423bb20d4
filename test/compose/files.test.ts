/** Tests which commands keep a container's own files, with real containers. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { agentPath, Cluster, run, skipReason } from "../e2e/harness.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { writeBusyboxImages } from "./images.ts";

/** Appends a line to /runs on each start, and exits with 3 on SIGUSR1. */
const counter = {
  image: "server:1",
  command: ["sh", "-c", "trap 'exit 0' TERM; trap 'exit 3' USR1; echo run >> /runs; while :; do sleep 60 & wait; done"],
  healthcheck: { test: "test -s /runs", interval: "1s" },
};

describe.skipIf(cannotRun(skipReason))("a container's own files", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    const [archive] = await Promise.all([writeBusyboxImages(testDirectory()), cluster.start()]);
    await mustRun([agentPath, "image", "load", archive, "--data-dir", cluster.dataDirectory]);
  });

  afterAll(() => cluster?.[Symbol.asyncDispose]());

  function project(name: string, services: object) {
    const cwd = join(testDirectory(), name);
    mkdirSync(cwd);
    const write = (next: object): void => writeFileSync(join(cwd, "compose.yaml"), JSON.stringify({ services: next }));
    const attempt = (line: string) =>
      run(["sh", "-c", `${agentPath} compose ${line}`], { cwd, env: { KUBECONFIG: cluster.kubeconfig } });
    const must = async (...lines: readonly string[]): Promise<string> => {
      let output = "";
      for (const line of lines) {
        const result = await attempt(line);
        expect({ line, ...result }).toMatchObject({ code: 0 });
        output = result.stdout;
      }
      return output;
    };
    const runs = async (target: string): Promise<number> =>
      Number((await attempt(`exec -T ${target} sh -c 'wc -l < /runs'`)).stdout);
    const crash = async (target: string): Promise<void> => {
      await attempt(`exec -T ${target} kill -USR1 1`);
      await eventually("it has exited", async () => (await must("ps -a")).includes("Exited (3)"));
    };
    write(services);
    return { cwd, write, attempt, must, runs, crash };
  }

  test.each([
    ["replicated", {}],
    ["global", { deploy: { mode: "global" } }],
    ["once", { restart: "no" }],
  ])("survive restart, stop, kill and an exit, but not a new container: %s", async (name, more) => {
    const { write, must, runs, crash } = project(name, { app: { ...counter, ...more } });
    await must("up --wait", "restart", "stop", "start --wait", "kill", "up --wait", "stop", "stop", "restart");
    expect(await runs("app")).toBe(5);
    for (const line of ["start --wait", "up --wait"]) {
      await crash("app");
      await must(line);
    }
    expect(await runs("app")).toBe(7);
    await must("up --wait");
    expect(await runs("app")).toBe(7);

    for (const line of ["up --wait --force-recreate", "down", "rm -f"]) {
      await must("stop", line, "up --wait");
      expect([line, await runs("app")]).toEqual([line, 1]);
    }
    write({ app: { ...counter, ...more, environment: { A: "b" } } });
    await must("stop", "up --wait");
    expect(await runs("app")).toBe(1);
    await must("stop", "rollback --yes", "start --wait");
    expect(await runs("app")).toBe(1);
    await must("down");
  });

  test("stay with each replica, and with a service that restarts with its dependency", async () => {
    const follower = { ...counter, depends_on: { app: { condition: "service_started", restart: true } } };
    const services = { app: { ...counter, deploy: { replicas: 2 } }, follower };
    const { write, must, runs, crash } = project("replicas", services);
    const counts = async () => [await runs("--index 1 app"), await runs("--index 2 app")].toSorted((a, b) => a - b);
    await must("up --wait");
    await crash("--index 1 app");
    await must("start --wait");
    expect(await counts()).toEqual([1, 2]);
    await must("restart app");
    expect([await counts(), await runs("follower")]).toEqual([[2, 3], 2]);
    write({ ...services, app: { ...services.app, environment: { A: "b" } } });
    await must("up --wait");
    expect([await counts(), await runs("follower")]).toEqual([[1, 1], 3]);
    await must("down");
  });

  test("survive a crash, an edited file and a restart of the agent, and are freed with their service", async () => {
    const app = { ...counter, restart: "always", volumes: ["./conf:/conf:ro"] };
    const { cwd, must, attempt, runs } = project("freed", { app, removed: counter });
    const layers = () => readdirSync(join(cluster.dataDirectory, "runtime/writable-layers"));
    writeFileSync(join(cwd, "conf"), "one");
    await must("up --wait", "exec -T app rm /bin/wget");
    await attempt("exec -T app kill -USR1 1");
    await eventually("it has restarted", async () => (await runs("app")) === 2);
    await must("stop");
    await cluster.crash();
    await cluster.start();
    await must("rm -f removed");
    await eventually("only the stopped service has files", async () => layers().length === 1, 90_000);
    writeFileSync(join(cwd, "conf"), "two");
    await must("restart app");
    expect(await must("exec -T app sh -c 'test ! -e /bin/wget && cat /conf /runs'")).toBe("tworun\nrun\nrun\n");
  });

  test("an ordinary pod starts afresh", async () => {
    const script = "ls /file; touch /file; exit 1";
    await cluster.must(["run", "plain", "--image", "server:1", "--command", "--", "sh", "-c", script]);
    const restarts = () => cluster.must(["get", "pod/plain", "-o", "jsonpath={..restartCount} {..exitCode}"]);
    await eventually("it has run twice", async () => /^[1-9]\d* 1/.test(await restarts()));
    await eventually("it has logged", async () => (await cluster.must(["logs", "plain"])).includes("No such file"));
  });
});
