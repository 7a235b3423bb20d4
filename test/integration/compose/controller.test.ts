/** The leader carries out releases, whatever happens to their client, and to the leader itself. */
import { describe, expect, test } from "bun:test";
import { ensureNamespace, resourceReferences } from "#api/client/index.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { restart, up } from "#features/compose/api/index.ts";
import { deployApplicationOf, type DeploySource } from "#features/deploy/api/index.ts";
import { deployTool } from "#features/deploy/controllers/index.ts";
import {
  findDrift,
  listOpenRequests,
  listReleases,
  orderOfLabel,
  readApplicationState,
  releaseRequests,
  type SubmitOptions,
  submitRelease,
} from "#features/releases/api/index.ts";
import { applyPlan } from "#features/releases/controllers/apply.ts";
import { agent } from "./agent.ts";
import { cluster, deploy, Project, useCluster } from "./project.ts";

const { deployments, jobs, pods, secrets } = resourceReferences;
const unavailable = () => Response.json({ kind: "Status", message: "unavailable" }, { status: 503 });
useCluster();

const version = (value: string) => ({ environment: { VERSION: value } });
const migrating = (value: string, image = "slow") => ({
  migrate: { image, ...version(value) },
  db: { ...version(value), restart: "always" },
  web: {
    ...version(value),
    restart: "always",
    depends_on: { migrate: { condition: "service_completed_successfully" } },
  },
});
const statusesOf = async (project: Project) => (await project.history()).map(({ status }) => status);
const requestsOf = (project: Project) => listOpenRequests(cluster.client, project.namespace);
const problemsOf = async (project: Project) =>
  (
    JSON.parse(await agent(`status -o json -n ${project.namespace}`, "any")).problems as {
      code: string;
      command: string;
    }[]
  ).filter(({ code }) => code === "RollbackStopped");

/** The client is killed as soon as it has submitted its request. */
async function submitAndDie(
  project: Project,
  services: Record<string, object>,
  more: SubmitOptions = {},
): Promise<void> {
  const [handle, conversion, options] = await project.prepare(services);
  const onSubmit = () => {
    throw new Error("killed");
  };
  await expect(up(handle, conversion, options, { onSubmit, ...more })).rejects.toThrow("killed");
}

const untilStep = (project: Project, step: string) =>
  cluster.waitFor(async () =>
    (await requestsOf(project))
      .flatMap(({ status }) => status?.steps ?? [])
      .some(({ subject, text }) => `${subject} ${text}` === step),
  );

test("a release whose client is killed succeeds, and leaves no order behind", async () => {
  const project = await deploy(migrating("one"));
  await submitAndDie(project, migrating("two"));
  await project.settle();
  expect(await statusesOf(project)).toEqual(["Succeeded", "Succeeded"]);
  const { namespace } = project;
  await cluster.waitFor(
    async () => (await cluster.client.list(secrets, { namespace, labelSelector: orderOfLabel })).items.length === 0,
  );
  await cluster.clock.advance("11m");
  expect((await cluster.client.list(releaseRequests, { namespace })).items).toEqual([]);
});

test("a crash after `up -d` has returned fails the release, and no rollback chooses it", async () => {
  const web = (image: string, value: string) => ({
    web: { image, restart: "always", volumes: ["data:/d"], ...version(value) },
  });
  const project = await deploy(web("app", "one"));
  await project.up(web("failing", "two"));
  await project.up(web("failing-soon", "three"));
  expect(await statusesOf(project)).toEqual(["Succeeded", "Failed", "Failed"]);
  expect(await project.rollBack()).toMatchObject({ rollbackTo: 1, status: "Succeeded" });
});

test("a crash is noticed although the API server fails while the leader watches for it", async () => {
  const web = (image: string) => ({ web: { image, restart: "always", volumes: ["data:/d"] } });
  const project = await deploy(web("app"));
  await submitAndDie(project, web("failing-soon"), { waits: false });
  let lists = 0;
  // The leader lists the Ingresses to plan, and again just before that watch.
  project.intercept = (line) => {
    const fails = lists === 2 && line.endsWith("/events");
    if (fails || line.endsWith("/ingresses")) lists++;
    return fails && unavailable();
  };
  await project.settle();
  expect([lists > 2, await statusesOf(project)]).toEqual([true, ["Succeeded", "Failed"]]);
});

test("a restart whose client dies stops before it starts, and keeps the strategy", async () => {
  const project = await deploy({ web: { restart: "always" } });
  const { namespace } = project;
  const podsOf = async () => (await cluster.client.list(pods, { namespace })).items;
  const [old] = await podsOf();
  const handle = project.begin();
  let sinceWrite = 0;
  project.intercept = () => project.writes.length > 0 && ++sinceWrite > 1 && unavailable();
  await expect(restart(handle, ["web"])).rejects.toThrow("unavailable");
  await cluster.waitFor(async () => {
    const running = (await podsOf()).filter(
      ({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed",
    );
    expect(running.length).toBeLessThan(2);
    return running[0]?.status?.phase === "Running" && running[0].metadata.uid !== old!.metadata.uid;
  });
  const { spec } = await cluster.client.get(deployments, { namespace, name: "web" });
  expect(spec.strategy?.type).toBe("RollingUpdate");
});

describe("the pods of a deleted workload", () => {
  const db = { image: "lingering", volumes: ["data:/d"], stop_grace_period: "60s" };
  const server = { ...db, restart: "always" };

  test.each([
    ["a renamed service", server, { postgres: server }],
    ["a replaced Job", { ...db, restart: "no" }, { db: { ...db, restart: "no", ...version("two") } }],
  ])("end before %s starts, although the leader plans again", async (_, old, next) => {
    const project = await deploy({ db: old });
    const { namespace } = project;
    const prepared = await project.prepare(next, { orphans: "remove" });
    let failures = 0;
    let mostPods = 0;
    project.intercept = async (line) => {
      if (!line.endsWith("/pods") || !project.writes.some((each) => /^DELETE (deployments|jobs)/.test(each)))
        return false;
      mostPods = Math.max(mostPods, (await cluster.client.list(pods, { namespace })).items.length);
      return failures++ === 0 && unavailable();
    };
    await project.submit(prepared);
    expect([mostPods, await statusesOf(project)]).toEqual([1, ["Succeeded", "Succeeded"]]);
  });

  test("hold up nothing if they were orphaned", async () => {
    const project = await deploy({ db: server });
    const name = { namespace: project.namespace, name: "db" };
    await cluster.client.delete(deployments, name, { propagationPolicy: "Orphan" });
    await cluster.waitFor(async () => (await project.objects(/^Deployment/)).length === 0);
    expect(await project.up({ web: {} })).toMatchObject({ status: "Succeeded" });
    expect(await project.pods()).toHaveLength(2);
  });
});

describe("a new leader", () => {
  const restartLeader = async () => {
    const leader = cluster.leader!;
    leader.kill();
    leader.start();
    await cluster.waitFor(() => cluster.client.list(releaseRequests).then(Boolean, () => false));
  };

  test("continues a release, and runs its finished migration no second time", async () => {
    const project = await deploy(migrating("one"));
    await submitAndDie(project, migrating("two"));
    await untilStep(project, "migrate Exited");
    const name = { namespace: project.namespace, name: "migrate" };
    const { uid } = (await cluster.client.get(jobs, name)).metadata;
    await restartLeader();
    await project.settle();
    expect(await project.history()).toMatchObject([{ status: "Succeeded" }, { status: "Succeeded" }]);
    expect((await cluster.client.get(jobs, name)).metadata.uid).toBe(uid);
  });

  test("rolls back where the file asks for that", async () => {
    const web = { restart: "always", deploy: { update_config: { failure_action: "rollback" } } };
    const project = await deploy({ web });
    await submitAndDie(project, { web: { ...web, image: "failing" } });
    await cluster.waitFor(async () => (await project.history()).length === 3, { timeout: "5m" });
    await restartLeader();
    await project.settle();
    expect(await statusesOf(project)).toEqual(["Succeeded", "Failed", "Succeeded"]);
  });

  test.each([
    ["accepts a healthy service", "app", ["Succeeded", "Succeeded"]],
    ["rolls back a failing service", "failing", ["Succeeded", "Failed", "Succeeded"]],
  ] as const)("%s, although the timeout passed while it was planning", async (_, image, statuses) => {
    const web = { restart: "always", deploy: { update_config: { failure_action: "rollback" } } };
    const project = await deploy({ web });
    await submitAndDie(project, { web: { ...web, image, ...version("two") } }, { timeoutMs: 4000 });
    await cluster.waitFor(async () => (await project.pods()).length === 2);
    const planning = Promise.withResolvers<false>();
    let isPlanning = false;
    project.intercept = (line) => line.endsWith("/ingresses") && (isPlanning = true) && planning.promise;
    await restartLeader();
    await cluster.waitFor(() => isPlanning);
    await cluster.clock.advance("5s");
    planning.resolve(false);
    await project.settle();
    expect(await statusesOf(project)).toEqual([...statuses]);
  });
});

describe("the record of a release that is planned again", () => {
  const applicationOf = (project: Project) => deployApplicationOf({ ...project.begin(), name: "shop" });

  /** Fails the leader's first request for which `fails` holds. Returns false if there was none. */
  async function deployFailing(
    project: Project,
    change: Partial<DeploySource["change"]>,
    fails: () => boolean | Promise<boolean>,
  ): Promise<boolean> {
    let hasFailed = false;
    const onSubmit = () => {
      project.writes = [];
      project.intercept = async () => !hasFailed && (await fails()) && (hasFailed = true) && unavailable();
    };
    const application = applicationOf(project);
    await ensureNamespace(application);
    const source = { change: { args: [], hosts: [], env: [], volumes: [], unset: [], ...change } };
    await submitRelease(application, { action: "Deploy", source }, { onSubmit, waits: true }).finally(() => {
      project.intercept = () => false;
    });
    return hasFailed;
  }

  test("describes what runs, whichever write has failed", async () => {
    for (let index = 0, hasFailed = true; hasFailed; index++) {
      const project = new Project();
      hasFailed = false;
      for (const number of [1, 2]) {
        const change = { image: `app:${number}`, port: 80, env: [["PASSWORD", String(number)] as const] };
        if (await deployFailing(project, change, () => project.writes.length > index)) hasFailed = true;
        const application = applicationOf(project);
        const { history, present } = await readApplicationState(application);
        const { release } = history.at(-1)!;
        expect([release.number, release.status, await findDrift(application)], `write ${index}`).toEqual([
          number,
          "Succeeded",
          [],
        ]);
        expect(present.map(({ metadata }) => metadata.name)).toContainValues([...release.configNames]);
      }
    }
  }, 120_000);

  test("ends it if the new plan has other objects", async () => {
    const project = new Project();
    await deployFailing(project, { image: "app" }, () => false);
    const failure = deployFailing(project, { env: [["A", "1"]] }, async () => {
      if (!project.writes.some((line) => line.startsWith("PATCH secrets/shop-"))) return false;
      await cluster.client.delete(secrets, { namespace: project.namespace, name: "deploy-shop.settings" });
      return true;
    });
    await expect(failure).rejects.toThrow("changed during the deployment");
    expect(await listReleases(applicationOf(project))).toMatchObject([{ status: "Succeeded" }, { status: "Failed" }]);
  });
});

test("agent deploy checks the routes only if there are replicas", async () => {
  const handle = new Project().begin();
  await ensureNamespace(handle);
  const driver = await deployTool(async () => problemCatalog)({ ...handle, name: "idle" });
  const checked: number[] = [];
  for (const replicas of [0, 1]) {
    const change = {
      image: "app",
      port: 80,
      hosts: ["idle.test"],
      replicas,
      args: [],
      env: [],
      volumes: [],
      unset: [],
    };
    await applyPlan(driver, await driver.planSource({ change }), {
      checkRoutes: async () => void checked.push(replicas),
      release: undefined,
      startTime: cluster.clock.now().toISOString(),
      waits: true,
      isResumed: false,
      announceStart: () => undefined,
      isAwaited: () => false,
      awaitTask: () => new DisposableStack(),
    });
  }
  expect(checked).toEqual([1]);
});

describe("a queued release", () => {
  test("keeps the changes of the one before it", async () => {
    await agent("deploy queue --image app");
    await Promise.all([agent("deploy queue -e A=1"), agent("deploy queue -e B=2")]);
    const { spec } = await cluster.client.get(deployments, { namespace: "default", name: "queue" });
    const { name } = spec.template.spec!.containers[0]!.envFrom![0]!.secretRef!;
    expect(
      Object.keys((await cluster.client.get(secrets, { namespace: "default", name: name! })).data!).sort(),
    ).toEqual(["A", "B"]);
  });

  test("fails if the one before it has created a risk", async () => {
    const project = await deploy(migrating("one"));
    const late = await project.prepare(migrating("three"));
    await submitAndDie(project, { ...migrating("two"), db: { volumes: ["data:/data"] } });
    await expect(project.submit(late)).rejects.toThrow("db no longer mounts the volume data");
    expect(project.warnings).toContainEqual(expect.stringMatching(/^waiting for the deployment that \S+ began/));
    expect(await statusesOf(project)).toEqual(["Succeeded", "Succeeded"]);
  });

  test.each<[string, (project: Project, file: Record<string, object>) => Promise<unknown>]>([
    ["up -V", (project, file) => project.up(file, { renewsVolumes: true, recreated: ["db"] })],
    ["down and up", (project, file) => project.down().then(() => project.up(file))],
  ])("does not return to the anonymous volume from before %s", async (_, renew) => {
    const file = { db: { restart: "always", volumes: ["/data"] } };
    const project = await deploy(file);
    const late = await project.prepare({ ...file, web: {} });
    await renew(project, file);
    await expect(project.submit(late, { accepted: "all" })).rejects.toThrow("the anonymous volume of db at /data");
    expect(await project.up({ ...file, web: {} })).toMatchObject({
      changes: expect.not.arrayContaining([expect.objectContaining({ name: "db" })]),
    });
  });

  test("does not give an empty anonymous volume to a service that has started meanwhile", async () => {
    const file = { db: { restart: "always", volumes: ["/data"] } };
    const project = await deploy(file);
    await project.down();
    const late = await project.prepare(file);
    await project.rollBack({ number: 1 });
    await expect(project.submit(late)).rejects.toThrow("the anonymous volume of db at /data");
  });

  test("ends one that is stuck, but gives a migration 15 minutes", async () => {
    const project = await deploy(migrating("one"));
    await submitAndDie(project, migrating("two", "endless"));
    await submitAndDie(project, migrating("three"));
    await cluster.clock.advance("14m");
    expect(await statusesOf(project)).toEqual(["Succeeded", "Deploying"]);
    await cluster.clock.advance("1m");
    await project.settle();
    expect([await statusesOf(project), await problemsOf(project)]).toEqual([
      ["Succeeded", "Canceled", "Succeeded"],
      [],
    ]);
  }, 120_000);
});

test("deleting a request cancels it, and the parts of two releases are a problem until its remedy has run", async () => {
  const project = await deploy(migrating("one"));
  await submitAndDie(project, migrating("two", "endless"));
  await untilStep(project, "db Updated");
  await cluster.client.delete(releaseRequests, (await requestsOf(project))[0]!.metadata);
  await cluster.waitFor(async () => (await statusesOf(project)).at(-1) === "Canceled");
  const [problem] = await problemsOf(project);
  await agent(`${problem!.command.replace(/^.*?agent /, "")} --yes`);
  expect([await statusesOf(project), await problemsOf(project)]).toEqual([["Succeeded", "Canceled", "Succeeded"], []]);
});

test("a canceled release is not rolled back, whatever its failure_action", async () => {
  const web = { restart: "always", deploy: { update_config: { failure_action: "rollback" } } };
  const project = await deploy({ web });
  await submitAndDie(project, { web: { ...web, image: "failing" } });
  await cluster.waitFor(async () => (await project.pods()).length === 2);
  await cluster.client.delete(releaseRequests, (await requestsOf(project))[0]!.metadata);
  await cluster.clock.advance("30s");
  expect(await statusesOf(project)).toEqual(["Succeeded", "Canceled"]);
});

test("down cancels the running and the queued release, and nothing comes back", async () => {
  const project = await deploy(migrating("one"));
  await submitAndDie(project, migrating("two", "slowest"));
  await submitAndDie(project, migrating("three"));
  await untilStep(project, "migrate Updated");
  await project.down();
  await cluster.clock.advance("30s");
  expect([await statusesOf(project), await project.objects(/^(Deployment|Job)/)]).toEqual([
    ["Succeeded", "Canceled"],
    [],
  ]);
});

test("a request that a backup tool brings back does not run", async () => {
  const project = await deploy(migrating("one"));
  await submitAndDie(project, migrating("two"));
  const {
    metadata: { namespace, name },
    spec,
  } = (await requestsOf(project))[0]!;
  const [order] = (await cluster.client.list(secrets, { namespace, labelSelector: orderOfLabel })).items;
  await project.settle();
  await project.rollBack();
  await cluster.client.delete(releaseRequests, { namespace, name });
  await cluster.client.create(secrets, { metadata: { namespace, name: order!.metadata.name }, data: order!.data });
  await cluster.client.create(releaseRequests, { metadata: { namespace, name }, spec });
  await project.settle();
  expect((await cluster.client.get(releaseRequests, { namespace, name })).status).toMatchObject({ phase: "Canceled" });
  expect(await project.history()).toHaveLength(3);
});

test("agent deploy hides a password in its arguments from viewers, and keeps it in the next release", async () => {
  await agent("deploy cache --image app -- serve --requirepass hunter2 --port 1");
  await agent("deploy cache -e A=1");
  const { spec } = await cluster.client.get(deployments, { namespace: "default", name: "cache" });
  const { args, envFrom } = spec.template.spec!.containers[0]!;
  const { data } = await cluster.client.get(secrets, { namespace: "default", name: envFrom![0]!.secretRef!.name! });
  expect(args).toEqual(["serve", "--requirepass", "$(KUBUN_VALUE_ARGUMENT_3_OF_5)", "--port", "1"]);
  expect(data).toEqual({ A: btoa("1"), KUBUN_VALUE_ARGUMENT_3_OF_5: btoa("hunter2") });
});
