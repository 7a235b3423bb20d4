import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { start, stop } from "#features/compose/api/index.ts";
import { cluster, deploy, Project, useCluster } from "./project.ts";

useCluster();

const report = (schedule: string, more: object = {}) => ({
  report: { image: "endless", "x-kubun": { schedule }, ...more },
});
const specOf = async ({ namespace }: Project) =>
  (await cluster.client.get(resourceReferences.cronJobs, { namespace, name: "report" })).spec;

test("a scheduled service runs in the project's network, and follows stop, start, up and down", async () => {
  const project = await deploy(report("* * * * *"));
  expect(project.steps).toEqual(["report Scheduled"]);
  await cluster.clock.advance("65s");
  const { items } = await cluster.client.list(resourceReferences.pods, { namespace: project.namespace });
  expect(items).toMatchObject([{ metadata: { labels: { "network.compose.kubun.dev/shop-default": "true" } } }]);
  expect(await project.objects(/Job/)).toEqual(["CronJob/report"]);
  expect(await project.up(report("* * * * *"), { waits: true })).toBeUndefined();
  expect(await project.pods()).toEqual([items[0]!.metadata.name]);

  for (const resume of [() => start(project.begin(), []), () => project.up(report("* * * * *"))]) {
    await stop(project.begin(), []);
    expect([await project.pods(), (await specOf(project)).suspend]).toEqual([[], true]);
    await resume();
    expect((await specOf(project)).suspend).toBe(false);
  }
  await cluster.clock.advance("65s");
  await project.down({ deletesHistory: true });
  expect([await project.objects(), await project.pods()]).toEqual([[], []]);
});

test("a rollback restores the schedule and the environment", async () => {
  const project = await deploy(report("0 3 1 6 *", { environment: { A: "1" } }));
  const first = await specOf(project);
  await project.up(report("0 4 1 6 *", { environment: { A: "2" } }));
  await project.rollBack();
  expect(await specOf(project)).toEqual(first);
});

test.each([
  ["use a cron expression", report("")],
  ["cannot serve requests", report("@daily", { ports: ["8080:80"] })],
  ["web cannot wait", { ...report("@daily"), web: { depends_on: { report: { condition: "service_healthy" } } } }],
])("an unusable schedule is rejected: %s", async (message, services) => {
  await expect(new Project().up(services)).rejects.toThrow(message);
});

test("a run on a dead node does not block later runs", async () => {
  const setCordon = (unschedulable: boolean) =>
    cluster.client.patch(
      resourceReferences.nodes,
      { name: cluster.nodes[0]!.name },
      { spec: { unschedulable } },
      { type: "merge" },
    );
  const worker = await cluster.addNode();
  await setCordon(true);
  const project = await deploy(report("* * * * *"));
  await cluster.clock.advance("65s");
  const [lost] = await project.pods();
  await setCordon(false);
  worker.kill();
  await cluster.clock.advance("4m");
  expect(await project.pods()).toEqual([lost!]); // a short outage must not discard the run
  await cluster.clock.advance("5m");
  expect(await project.pods()).toEqual([expect.not.stringContaining(lost!)]);
});
