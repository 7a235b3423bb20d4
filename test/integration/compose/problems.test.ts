/** What `agent status` says about a Compose project. */
import { expect, test } from "bun:test";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { readClusterState } from "#features/health/cli/cluster-state.ts";
import { cluster, Project, useCluster } from "./project.ts";

useCluster();

async function problemsOf({ namespace }: Project) {
  await cluster.clock.advance("5m");
  const { signal } = new AbortController();
  const { state } = await cluster.waitFor(() => readClusterState(cluster.client, problemCatalog, { signal }));
  return problemCatalog
    .find(state, { nowMs: cluster.clock.now().getTime() })
    .filter(({ object }) => object.namespace === namespace);
}

test("a failed first deployment raises no problem for the Services of what it has not started", async () => {
  const project = new Project();
  const services = {
    db: { image: "failing", healthcheck: { test: "true" } },
    web: { depends_on: { db: { condition: "service_healthy" } } },
    report: { "x-kubun": { schedule: "0 3 * * *" } },
  };
  await expect(project.up(services, { waits: true })).rejects.toThrow("db");
  expect((await problemsOf(project)).map(({ object }) => `${object.kind}/${object.name}`)).toEqual(["Deployment/db"]);
});

const site = { "x-kubun": { host: "shop.localhost" } };

test.each([
  ["a site that has crashed", { image: "failing-late", ...site }, ["critical down"]],
  ["a site that has exited with 0", { image: "slow", ...site }, ["critical down"]],
  ["a worker that has crashed", { image: "failing-late" }, ["critical partlyDown"]],
  ["a script that has finished", { image: "slow" }, []],
])("%s, and has no restart policy", async (_, service, expected) => {
  const project = new Project();
  await project.up({ app: service, other: {} });
  const problems = (await problemsOf(project)).filter(({ object }) => object.kind === "Deployment");
  expect(problems.map(({ severity, effect }) => `${severity} ${effect?.state}`)).toEqual(expected);
});
