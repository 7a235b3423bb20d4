/** Machines whose clocks are wrong at the first start, or are set while they run. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { buildAgentImage, busyboxImage, importBusybox, selfImage } from "../../e2e/images.ts";
import { eventually } from "../../support/eventually.ts";
import { MovableClock } from "../../support/movable-clock.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { AttackedCluster } from "./attacked-cluster.ts";
import { joinRequest, sendJoin } from "./joining.ts";

const canRun = !cannotRun(skipReason, noTool("faketime"));
const flags = ["--runtime", "simulated", "--disable", "proxy,dns"];
const soonMs = 150_000;

/** A Job that is deleted an hour after it finishes. */
const brief = {
  apiVersion: "batch/v1",
  kind: "Job",
  metadata: { name: "brief" },
  spec: {
    ttlSecondsAfterFinished: 3_600,
    template: { spec: { restartPolicy: "Never", containers: [{ name: "c", image: busyboxImage, command: ["true"] }] } },
  },
};
const podSpec = { containers: [{ name: "web", image: "web" }] };

const isReady = (cluster: Cluster, node: string) => async () =>
  (await cluster.kubectl(["wait", `node/${node}`, "--for=condition=Ready", "--timeout=2s"])).code === 0;

describe.skipIf(!canRun).each([
  ["in 1972", -20_000],
  ["in 2040", 5_000],
])("a first start %s", (_when, days) => {
  const clock = new MovableClock(days);
  const cluster = new Cluster(["--node-name", "m1", ...flags], clock);
  beforeAll(() => cluster.start());
  afterAll(() => cluster[Symbol.asyncDispose]());

  test("locks nobody out when the clock is corrected", async () => {
    const created = await cluster.cli(["apply", "-f", "-"], {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "early" }, spec: podSpec }),
    });
    expect(created.stderr).toBe("");
    clock.setDays(0);
    await eventually("clients with the right time are served", isReady(cluster, "m1"), soonMs);
    await cluster.must(["run", "late", "--image=web"]);
    await cluster.must(["wait", "pod/early", "pod/late", "--for=condition=Ready", "--timeout=60s"]);
    expect((await cluster.cli(["certs", "show", "--within", "300d", "--data-dir", cluster.dataDirectory])).code).toBe(
      0,
    );
  });
});

describe.skipIf(!canRun)("a clock that jumps 400 days ahead and back", () => {
  const clock = new MovableClock();
  const cluster = new Cluster(["--node-name", "m1"], clock);
  const keep = ["get", "pods", "-l", "keep", "-o"];
  const containers = () => cluster.must([...keep, "jsonpath={.items[*].status.containerStatuses[*].containerID}"]);
  const namesOfJobs = async () => (await cluster.must(["get", "jobs", "-o", "name"])).split("\n");
  let before = "";
  let attacked: AttackedCluster;
  let joinToken = "";

  beforeAll(async () => {
    await cluster.start();
    await buildAgentImage(cluster);
    await importBusybox(cluster);
    const busybox = `--image=${busyboxImage}`;
    await cluster.must(["run", "bare", busybox, "--labels=keep=1", "--", "sleep", "100000"]);
    await cluster.must(["create", "deployment", "web", `--image=${selfImage}`, "--", "agent", "hello"]);
    await cluster.must(["create", "cronjob", "tick", busybox, "--schedule=* * * * *", "--", "true"]);
    await cluster.must(["wait", "pod/bare", "--for=condition=Ready", "--timeout=60s"]);
    before = await containers();
    clock.setDays(400);
    await eventually(
      "the API has certificates for the new time",
      async () => (await cluster.cli(["get", "nodes"])).stdout.includes(" Ready"),
      soonMs,
    );
    joinToken = (await cluster.cli(["token", "create", "--role", "worker"])).stdout.trim();
    const applied = await cluster.cli(["apply", "-f", "-"], { stdin: JSON.stringify(brief) });
    expect(applied.stderr).toBe("");
    await eventually(
      "a Job ends in the future",
      async () => (await cluster.cli(["get", "job", "brief"])).stdout.includes("Complete"),
      soonMs,
    );
    clock.setDays(0);
    await eventually("clients with the right time are served", isReady(cluster, "m1"), soonMs);
    attacked = await AttackedCluster.of(cluster);
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test("restarts no container", async () => {
    expect(await containers()).toBe(before);
  });

  test("leaves a valid token in pods", async () => {
    const path = "/var/run/secrets/kubernetes.io/serviceaccount/token";
    await eventually(
      "the API accepts it",
      async () => {
        const token = await cluster.must(["exec", "bare", "--", "cat", path]);
        return (await attacked.fetch("/api", { headers: { authorization: `Bearer ${token}` } })).status === 200;
      },
      soonMs,
    );
  });

  test("keeps Events whose one-hour TTL has not expired", async () => {
    expect(await cluster.must(["get", "events", "--field-selector", "involvedObject.name=bare"])).toContain("Started");
  });

  test("does not stop CronJobs", async () => {
    const known = await namesOfJobs();
    await eventually(
      "a Job is created",
      async () => (await namesOfJobs()).some((name) => !known.includes(name)),
      soonMs,
    );
  });

  test("does not keep finished Jobs for 400 days", async () => {
    await eventually("it is deleted", async () => !(await namesOfJobs()).includes("job.batch/brief"), soonMs);
  });

  test("does not prolong join tokens", async () => {
    const { body } = joinRequest(joinToken, { node: { name: "late" } });
    await attacked.refuses([401, "the clock was set back"], () => sendJoin(attacked, body));
  });

  test("does not delay pod termination", async () => {
    await cluster.must(["delete", "pod", "bare", "--grace-period=2", "--timeout=60s"]);
  });

  test("does not stop rollouts", async () => {
    await cluster.must(["rollout", "restart", "deployment/web"]);
    await cluster.must(["rollout", "status", "deployment/web", "--timeout=90s"], { timeoutMs: 120_000 });
  });
});

describe.skipIf(!canRun)("a worker whose clock is wrong", () => {
  const clock = new MovableClock(2);
  const server = new Cluster(["--node-name", "m1", ...flags]);
  const worker = new Cluster(["--node-name", "w1", ...flags], { wrap: clock.wrap, bind: "127.0.0.2" });
  let cluster: AttackedCluster;
  let token = "";

  beforeAll(async () => {
    await server.start();
    token = (await server.cli(["token", "create", "--role", "worker"])).stdout.trim();
    cluster = await AttackedCluster.of(server);
  });
  afterAll(async () => {
    for (const each of [worker, server]) await each[Symbol.asyncDispose]();
  });

  test("cannot join, and is told the reason", async () => {
    await cluster.besides(async () => {
      await expect(worker.join("127.0.0.1", token)).rejects.toThrow("the clocks differ by 172");
    });
  });

  test.each([
    ["400 days ahead", 400],
    ["20 years back", -7_300],
  ])("keeps its pods when the clock is set %s for a moment", async (_, days) => {
    clock.setDays(0);
    if (worker.agent?.exitCode !== null) await worker.join("127.0.0.1", token);
    const spec = JSON.stringify({ spec: { nodeName: "w1" } });
    const name = `on-worker-${Math.abs(days)}`;
    await server.must(["run", name, "--image=web", `--overrides=${spec}`]);
    await server.must(["wait", `pod/${name}`, "--for=condition=Ready", "--timeout=60s"]);
    const uid = await server.must(["get", "pod", name, "-o", "jsonpath={.metadata.uid}"]);
    await cluster.besides(async () => {
      const restarts = () => worker.output.match(/system clock jumped/g)?.length ?? 0;
      const before = restarts();
      clock.setDays(days);
      await eventually("the worker notices it", async () => restarts() > before, soonMs);
      clock.setDays(0);
      await eventually("the worker notices it again", async () => restarts() > before + 1, soonMs);
      await eventually("the node is ready", isReady(server, "w1"), soonMs);
    });
    await server.must(["wait", `pod/${name}`, "--for=condition=Ready", "--timeout=60s"]);
    expect(await server.must(["get", "pod", name, "-o", "jsonpath={.metadata.uid}"])).toBe(uid);
    await server.must(["delete", "pod", name, "--timeout=60s"]);
  });
});
