/** A release is what was declared: manual edits, fields that controllers own, failures and risks. */
import { describe, expect, test } from "bun:test";
import { releaseOfLabel } from "#api/application/index.ts";
import { resourceReferences } from "#api/client/index.ts";
import { composeApplicationOf, previewUp, releaseContextOf, stop } from "#features/compose/api/index.ts";
import { deployApplicationOf, deployedApplicationOf } from "#features/deploy/api/index.ts";
import { findDrift, listReleases, planScale, readApplicationState } from "#features/releases/api/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { agent } from "./agent.ts";
import { cluster, deploy, Project, useCluster } from "./project.ts";

const { deployments, horizontalPodAutoscalers, ingresses, namespaces, pods, secrets, services } = resourceReferences;
useCluster();

const version = (value: string) => ({ command: value });
const rollsBack = { deploy: { update_config: { failure_action: "rollback" } } };
const historyOf = async (project: Project) =>
  (await listReleases(releaseContextOf(project.begin()))).map(({ status, mixed = [] }) => [status, ...mixed].join(" "));
const driftOf = async (project: Project) =>
  (await findDrift(releaseContextOf(project.begin())))!.flatMap(({ name, fields }) =>
    fields.map(({ path }) => `${name} ${path}`),
  );
const edit = ({ namespace }: Project, line: string) => agent(`${line} -n ${namespace}`);
const deploymentOf = ({ namespace }: Project, name: string) => cluster.client.get(deployments, { namespace, name });

/** Returns the containers that run, as opposed to those in a template. */
async function containersOf({ namespace }: Project) {
  const { items } = await cluster.client.list(pods, { namespace });
  return items.filter(({ metadata }) => !metadata.deletionTimestamp).map(({ spec }) => spec.containers[0]!);
}
const versionsOf = async (project: Project) =>
  (await containersOf(project)).map(({ name, args }) => `${name} ${args?.[0]}`);

describe("a manual edit", () => {
  test.each<[string, (project: Project) => Promise<unknown>]>([
    ["up", (project) => project.up({ web: {} })],
    ["rollback", (project) => project.rollBack({ number: 1 })],
  ])("is shown and reverted by %s", async (_, revert) => {
    const project = await deploy({ web: {} });
    await edit(project, "set env deploy/web MODE=debug");
    await edit(project, "set resources deploy/web --limits memory=64Mi");
    await edit(project, "scale deploy/web --replicas 2");
    await cluster.clock.advance("20s");
    expect(await driftOf(project)).toEqual(["web resources.limits.memory", "web env.MODE", "web replicas"]);
    await revert(project);
    expect(project.warnings.join()).toContain("reverting manual edits to Deployment/web");
    expect((await containersOf(project)).map(({ env, resources }) => [env, resources?.limits])).toEqual([
      [undefined, undefined],
    ]);
    expect(await driftOf(project)).toEqual([]);
    expect(await project.up({ web: {} })).toBeUndefined();
    expect(project.steps).toEqual(["web Running"]);
  });

  test("does not enter the release of another service", async () => {
    const project = await deploy({ web: {}, worker: {} });
    await edit(project, "set env deploy/worker MODE=debug");
    await project.up({ web: version("two"), worker: {} }, { services: ["web"] });
    expect(await driftOf(project)).toEqual(["worker env.MODE"]);
  });

  test("during a deployment makes it fail", async () => {
    const project = await deploy({ web: {}, worker: { depends_on: ["web"] } });
    const patch = { spec: { minReadySeconds: 1 } };
    project.intercept = async (line) => {
      if (line === "PATCH deployments/worker" && project.writes.includes(line))
        await cluster.client.patch(
          resourceReferences.deployments,
          { namespace: project.namespace, name: "web" },
          patch,
          { type: "merge" },
        );
      return false as const;
    };
    await expect(project.up({ web: version("two"), worker: { depends_on: ["web"] } }, { waits: true })).rejects.toThrow(
      "Deployment/web (minReadySeconds) changed",
    );
    expect(await historyOf(project)).toEqual(["Succeeded", "Failed"]);
  });

  test("of a route is kept, and is not forgotten by down", async () => {
    const file = { web: { expose: [80], "x-kubun": { host: "edited.localhost" } } };
    const project = await deploy(file);
    await edit(project, "annotate ingress web nginx.ingress.kubernetes.io/auth-type=basic");
    expect([await project.up(file), await driftOf(project)]).toEqual([undefined, []]);
    const { metadata } = await cluster.client.get(ingresses, { namespace: project.namespace, name: "web" });
    expect(metadata.annotations).toContainValue("basic");
    await project.down();
    await expect(project.up(file)).rejects.toThrow("edited.localhost/ is served without its password");
    await project.up(file, { accepted: "all" });
    await project.down();
    await project.up(file);
  });
});

test("an autoscaler keeps its replicas through an update and a rollback", async () => {
  const project = await deploy({ web: version("one") });
  await cluster.client.create(horizontalPodAutoscalers, {
    metadata: { namespace: project.namespace, name: "web" },
    spec: {
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
      minReplicas: 3,
      maxReplicas: 3,
    },
  });
  await cluster.clock.advance("30s");
  expect([await driftOf(project), await project.up({ web: version("one") })]).toEqual([[], undefined]);
  await project.up({ web: version("two") });
  await project.rollBack();
  expect(project.warnings).toEqual([]);
  expect(await versionsOf(project)).toEqual(Array(3).fill("web one"));
});

test("up leaves a service on the node to which its data was moved", async () => {
  const [node] = (await cluster.client.list(resourceReferences.nodes)).items;
  const file = { db: { volumes: ["data:/data"], "x-kubun": { node: node!.metadata.name } } };
  const project = await deploy(file);
  const terms =
    "/spec/template/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
  const patch = [{ op: "replace", path: `${terms}/0/matchFields/0/values`, value: ["new"] }];
  await cluster.client.patch(deployments, { namespace: project.namespace, name: "db" }, patch, { type: "json" });
  expect(await previewUp(...(await project.prepare(file)))).toMatchObject({ changes: [], edits: [] });
});

describe("failure_action: rollback", () => {
  const broken = { ...rollsBack, image: "failing" };

  test("restores the whole project, and no later rollback returns to the rejected code", async () => {
    const project = await deploy({ web: { ...rollsBack, ...version("one") }, worker: version("one") });
    await expect(project.up({ web: broken, worker: version("rejected") })).rejects.toThrow(
      "Rolled back the project shop to release 1",
    );
    expect(await versionsOf(project)).toEqual(["web one", "worker one"]);
    await project.up({ web: { ...rollsBack, ...version("three") }, worker: version("three") });
    await project.rollBack();
    expect(await versionsOf(project)).toEqual(["web one", "worker one"]);
    expect(await historyOf(project)).toEqual(["Succeeded", "Failed", "Succeeded", "Succeeded", "Succeeded"]);
  });

  test.each([
    ["restores a service that is not ready in time", rollsBack, {}, ["Succeeded", "Failed", "Succeeded"]],
    ["ignores another service that is not ready in time", {}, rollsBack, ["Succeeded", "Failed"]],
  ])("%s", async (_, ofWeb, worker, history) => {
    const web = { ...ofWeb, restart: "always" };
    const project = await deploy({ web, worker });
    const failure = project.up({ web: { ...web, image: "failing" }, worker }, { waits: true, timeoutMs: 5000 });
    await expect(failure).rejects.toThrow("shop is not ready after 5 s");
    expect(await historyOf(project)).toEqual(history);
  });

  test.each([
    ["the migration", rollsBack, {}],
    ["another service", {}, rollsBack],
  ])("of %s does not end a running migration when the time is up", async (_, ofTask, ofWorker) => {
    const file = (task: string, worker: string) => ({
      migrate: { ...ofTask, image: task },
      web: { depends_on: { migrate: { condition: "service_completed_successfully" } } },
      worker: { ...ofWorker, restart: "always", image: worker },
    });
    const project = await deploy(file("instant", "app"));
    await expect(project.up(file("slowest", "failing"), { waits: true, timeoutMs: 5000 })).rejects.toThrow(
      /not ready after 5 s.*\nNothing was rolled back, because migrate has not finished/,
    );
    expect(await historyOf(project)).toEqual(["Succeeded", "Failed"]);
    expect(await project.pods()).toContainEqual(expect.stringMatching(/^migrate-/));
  });

  test("does nothing if a deployment without changes fails", async () => {
    const project = await deploy({ web: rollsBack });
    const refusal = () =>
      Response.json({ kind: "Status", reason: "Forbidden", code: 403, message: "no" }, { status: 403 });
    project.intercept = (line) =>
      project.writes.includes("PATCH deployments/web") && line.endsWith("/pods") && refusal();
    await expect(project.up({ web: rollsBack })).rejects.toThrow(/^no$/);
    expect(await historyOf(project)).toEqual(["Succeeded"]);
  });

  test("stops at a risk, records a mixed release, and reports it until the remedy has run", async () => {
    const project = await deploy({ web: rollsBack, worker: version("one") });
    const failure = project.up({ web: broken, worker: { ...version("two"), volumes: ["data:/data"] } });
    await expect(failure).rejects.toThrow("needs your confirmation: worker no longer mounts the volume data");
    expect(await historyOf(project)).toEqual(["Succeeded", "Failed web worker"]);
    const problems = async () =>
      JSON.parse(await agent(`status -o json -n ${project.namespace}`, "any")).problems as {
        code: string;
        command: string;
      }[];
    const { command } = (await problems()).find(({ code }) => code === "RollbackStopped")!;
    await agent(`${command.replace("agent ", "")} --yes`);
    expect(await versionsOf(project)).toContain("worker one");
    expect((await problems()).map(({ code }) => code)).not.toContain("RollbackStopped");
  });
});

test("a release that keeps a rejected service is mixed, and never the default target", async () => {
  const project = await deploy({ web: version("one"), worker: version("one") });
  await expect(project.up({ web: { image: "failing" }, worker: version("rejected") })).rejects.toThrow("web");
  await project.up({ web: version("three"), worker: version("three") }, { services: ["web"] });
  await project.scale("worker", 2);
  await project.up({ web: version("four"), worker: version("four") });
  expect(await historyOf(project)).toEqual([
    "Succeeded",
    "Failed",
    "Succeeded worker",
    "Succeeded worker",
    "Succeeded",
  ]);
  expect(await project.rollBack()).toMatchObject({ rollbackTo: 1 });
});

test("a rollback can run the old code with the current variables", async () => {
  const project = await deploy({ web: { ...version("one"), environment: { PASSWORD: "old", GONE: "needed" } } });
  await project.up({ web: { ...version("two"), environment: { PASSWORD: "new" } } });
  const plan = await project.planRollback({ keepsVariables: true });
  expect(plan.risks).toEqual([{ type: "secret", name: "web", items: ["GONE"] }]);
  await project.rollBack({ keepsVariables: true }, plan.risks);
  const [{ args, envFrom } = {}] = await containersOf(project);
  const { data } = await cluster.client.get(secrets, {
    namespace: project.namespace,
    name: envFrom![0]!.secretRef!.name!,
  });
  expect([args, data, await driftOf(project)]).toEqual([["one"], { GONE: btoa("needed"), PASSWORD: btoa("new") }, []]);
});

test("keeping the variables restarts no service whose code is the same", async () => {
  const fileOf = (PASSWORD: string, code: string) => ({ db: { environment: { PASSWORD } }, web: version(code) });
  const project = await deploy(fileOf("old", "one"));
  await project.up(fileOf("new", "two"));
  await project.rollBack({ keepsVariables: true });
  expect(project.steps.toSorted()).toEqual(["db Running", "web Restored"]);
  expect(await project.up(fileOf("new", "one"))).toBeUndefined();
});

test("keeping the variables keeps the secret files that come from them", async () => {
  const fileOf = (code: string) => ({
    db: { secrets: ["password"] },
    web: { ...version(code), secrets: ["password"] },
  });
  const project = new Project();
  project.envFile = "PASSWORD=old";
  await project.up(fileOf("one"));
  project.envFile = "PASSWORD=new";
  await project.up(fileOf("two"));
  await project.rollBack({ keepsVariables: true }, []);
  expect(project.steps.toSorted()).toEqual(["db Running", "web Restored"]);
  expect(await project.up(fileOf("one"))).toBeUndefined();
});

test("current variables do not bring the rejected command along", async () => {
  const project = new Project();
  project.envFile = "KEY=old";
  await project.up({ web: { command: ["serve ${KEY}", "--key=${KEY}"] } });
  project.envFile = "KEY=new";
  await project.up({ web: { command: ["rejected ${KEY}", "--key=${KEY}"] } });
  await project.rollBack({ keepsVariables: true });
  const [{ args, envFrom } = {}] = await containersOf(project);
  const { data } = await cluster.client.get(secrets, {
    namespace: project.namespace,
    name: envFrom![0]!.secretRef!.name!,
  });
  expect(args!.map((each) => atob(data![each.slice(2, -1)]!))).toEqual(["serve old", "--key=new"]);
});

test("a failed orphan does not make later releases mixed, and an orphan's route causes no release", async () => {
  const labels = {
    "traefik.http.routers.a.rule": "Host(`orphan.localhost`)",
    "traefik.http.routers.a.middlewares": "login",
    "traefik.http.middlewares.login.basicauth.users": "ada:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=",
  };
  const project = await deploy({ web: {}, admin: { expose: [80], labels } });
  await expect(project.up({ web: {}, seed: { image: "failing" } }, { waits: true })).rejects.toThrow("seed");
  await project.up({ web: version("two") });
  await project.up({ web: version("two") });
  expect(await historyOf(project)).toEqual(["Succeeded", "Failed", "Succeeded"]);
});

test("a port is closed even if a restore manages the Service's fields", async () => {
  const project = await deploy({ web: { ports: ["18080:80", "18081:81"] } });
  const name = { namespace: project.namespace, name: "web-ports" };
  await cluster.client.patch(services, name, { metadata: { managedFields: [{}] } }, { type: "merge" });
  await project.up({ web: { ports: ["18080:80"] } });
  expect((await cluster.client.get(services, name)).spec.ports).toMatchObject([{ port: 18_080 }]);
});

test("a rollback deletes a network, and a malformed release blocks nothing", async () => {
  const project = await deploy({ web: {} });
  const policies = await project.objects(/^NetworkPolicy/);
  await project.up({ web: { networks: ["default", "back"] } });
  const metadata = {
    namespace: project.namespace,
    name: "compose-shop.release-2",
    labels: { [releaseOfLabel]: "compose-shop" },
  };
  await cluster.client.delete(secrets, metadata);
  await cluster.client.create(secrets, {
    metadata,
    stringData: { manifests: '[{"kind":"Deployment","metadata":{"name":"web"}}]' },
  });
  await project.rollBack();
  expect(await project.objects(/^NetworkPolicy/)).toEqual(policies);
});

test("declaring a manual edit records it", async () => {
  const project = await deploy({ web: {}, worker: {} });
  await edit(project, "scale deploy/web --replicas 3");
  await project.up({ web: { scale: 3 }, worker: {} }, { services: ["web"] });
  expect([await historyOf(project), await driftOf(project)]).toEqual([["Succeeded", "Succeeded"], []]);
  await edit(project, "set env deploy/web MODE=debug");
  await expect(planScale(composeApplicationOf(project.begin()), "web", 2)).rejects.toThrow("scaling would revert that");
});

test("a route that was opened on purpose causes no further question", async () => {
  const labels = {
    "traefik.http.routers.admin.rule": "Host(`opened.localhost`) && PathPrefix(`/admin`)",
    "traefik.http.routers.admin.middlewares": "office",
    "traefik.http.middlewares.office.ipallowlist.sourcerange": "10.0.0.0/8",
  };
  const web = { expose: [80], "x-kubun": { host: "opened.localhost" } };
  const project = await deploy({ web: { ...web, labels } });
  await expect(project.up({ web })).rejects.toThrow("opened.localhost/admin is served without its allow list");
  await project.up({ web }, { accepted: "all" });
  await project.down();
  await project.up({ web });
});

const routeWith = (host: string, ranges?: string) => ({
  "traefik.http.routers.site.rule": `Host(\`${host}\`)`,
  ...(ranges && {
    "traefik.http.routers.site.middlewares": "office",
    "traefik.http.middlewares.office.ipallowlist.sourcerange": ranges,
  }),
});

test("removing an orphan asks first if its protected route has hidden a newer, open one", async () => {
  const project = await deploy({ web: { expose: [80], labels: routeWith("renamed.localhost", "10.0.0.0/8") } });
  await cluster.clock.advance("2s");
  const app = { expose: [80], labels: routeWith("renamed.localhost") };
  await project.up({ app });
  await expect(project.up({ app }, { orphans: "remove" })).rejects.toThrow("is served without its allow list");
});

test("a partial up warns if it leaves out a change to another service's protection", async () => {
  const fileOf = (ranges: string) => ({ db: {}, web: { expose: [80], labels: routeWith("part.localhost", ranges) } });
  const project = await deploy(fileOf("10.0.0.0/8"));
  await project.up(fileOf("10.0.0.0/8"), { services: ["db"] });
  expect(project.warnings).toEqual([]);
  await project.up(fileOf("10.1.0.0/16"), { services: ["db"] });
  expect(project.warnings).toEqual([expect.stringContaining('run "agent compose up -d web"')]);
});

test("a partial up warns if it leaves a route open that the files withhold", async () => {
  const labels = routeWith("withheld.localhost");
  const open = { db: {}, web: { expose: [80], labels } };
  const project = await deploy(open);
  await project.up(open, { services: ["db"] });
  expect(project.warnings).toEqual([]);
  const web = { ...open.web, labels: { ...labels, "traefik.http.routers.site.middlewares": "auth@file" } };
  await project.up({ ...open, web }, { services: ["db"] });
  expect(project.warnings).toEqual([expect.stringContaining('run "agent compose up -d web"')]);
  await project.up({ ...open, web }, { services: ["web"] });
  expect([project.warnings, await project.objects(/^Ingress/)]).toEqual([[], []]);
});

test("up asks before it takes a host from a variable that another user may have stored", async () => {
  const project = await deploy({ web: {} });
  using directory = temporaryDirectory("kubun-host-");
  const path = `${directory.path}/compose.yaml`;
  const web = { image: "app", expose: [80], "x-kubun": { host: "${DOMAIN}" } };
  await Bun.write(path, JSON.stringify({ services: { web } }));
  const compose = (words: string, code = 0) =>
    agent(`compose -f ${path} -p shop -n ${project.namespace} ${words}`, code);
  await compose("env set DOMAIN=own.localhost");
  await compose("up -d");
  await edit(project, "create rolebinding tenant --clusterrole edit --user tenant");
  await compose("up -d");
  await compose("env set DOMAIN=*.example.com");
  expect(await compose("up -d", 1)).toContain("is applied for *.example.com with your permissions");
  await compose("up -d --yes");
});

test.each([
  { role: "edit", mayClaimHosts: false, isReviewed: true, asks: false },
  { role: "admin", mayClaimHosts: false, isReviewed: true, asks: false },
  { role: "admin", mayClaimHosts: false, isReviewed: false, asks: true },
  { role: "edit", mayClaimHosts: true, isReviewed: true, asks: true },
])("up asks about a stored host unless admission is known to check the user's hosts: %j", async (row) => {
  const project = await deploy({ web: {} });
  const { namespace } = project;
  const user = `user-of-${namespace}`;
  await edit(project, `create rolebinding tenant --clusterrole ${row.role} --user ${user}`);
  if (row.mayClaimHosts) {
    await agent(`create clusterrole ${user} --verb create --resource hostclaims`);
    await agent(`create clusterrolebinding ${user} --clusterrole ${user} --user ${user}`);
  }
  const transport = async (request: Request) => {
    if (!row.isReviewed && request.url.endsWith("/selfsubjectaccessreviews")) return new Response("", { status: 403 });
    request.headers.set("impersonate-user", user);
    return cluster.fetch(request);
  };
  using directory = temporaryDirectory("kubun-host-");
  const path = `${directory.path}/compose.yaml`;
  const web = { image: "app", expose: [80], "x-kubun": { host: "${DOMAIN}" } };
  await Bun.write(path, JSON.stringify({ services: { web } }));
  const compose = `compose -f ${path} -p shop -n ${namespace}`;
  await agent(`${compose} env set DOMAIN=${namespace}.localhost`);
  const output = await agent(`${compose} up -d`, row.asks ? 1 : 0, { transport });
  expect(output.includes("with your permissions")).toBe(row.asks);
});

test("a rollback leaves a service on the node of its claim", async () => {
  const fileOf = (node: string) => ({ db: { volumes: ["data:/data"], "x-kubun": { node } } });
  const [node] = (await cluster.client.list(resourceReferences.nodes)).items;
  const project = await deploy(fileOf(node!.metadata.name));
  const terms =
    "/spec/template/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
  const patch = [{ op: "replace", path: `${terms}/0/matchFields/0/values`, value: ["new"] }];
  await cluster.client.patch(deployments, { namespace: project.namespace, name: "db" }, patch, {
    type: "json",
    fieldManager: "agent-release",
  });
  expect((await project.planRollback({ number: 1 })).changes).toEqual([]);
});

test("a rollback asks before it changes a route that another user may have written into the release", async () => {
  const routed = (host: string) => ({ web: { expose: [80], "x-kubun": { host } } });
  const project = await deploy(routed("old.localhost"));
  await project.up(routed("new.localhost"));
  await project.up({ web: { ...routed("new.localhost").web, ...version("two") } });
  const risksOf = async (number: number) => (await project.planRollback({ number })).risks;
  expect(await risksOf(1)).toEqual([]);

  await edit(project, "create rolebinding tenant --clusterrole edit --user tenant");
  expect(await risksOf(1)).toEqual([{ type: "host", name: "web", items: ["old.localhost"] }]);
  expect(await risksOf(2)).toEqual([]);

  // What `agent user revoke` leaves behind.
  await edit(project, "delete rolebinding tenant");
  const labels = { "pod-security.kubernetes.io/enforce": "baseline", "kubun.dev/administrators-only": null };
  await cluster.client.patch(namespaces, { name: project.namespace }, { metadata: { labels } }, { type: "merge" });
  expect(await risksOf(1)).toHaveLength(1);
});

describe("agent deploy", () => {
  test("keeps a Service that was created with the application's labels, and so does a rollback", async () => {
    const project = await deploy({ web: {} });
    await edit(project, "deploy shop --image app --port 80 --no-wait");
    await edit(project, "expose deployment shop --name shop-lb --port 80");
    await edit(project, "expose deployment web --name web-lb --port 80");
    await edit(project, "deploy shop --env MODE=debug --no-wait");
    await project.up({ web: version("two") });
    await project.rollBack({ number: 1 });
    expect(await edit(project, "get services -o name")).toMatch(/shop-lb.*web-lb/s);
  });

  test("keeps no host that only a release has, because a tenant may have written it", async () => {
    const project = await deploy({ web: {} });
    await edit(project, "deploy shop --image app --port 80 --host shop.localhost --no-wait");
    const state = await readApplicationState(deployApplicationOf({ ...project.begin(), name: "shop" }));
    const forged = JSON.stringify(state.history).replaceAll("shop.localhost", "*.example.com");
    expect(deployedApplicationOf(state)!.hosts).toEqual(["shop.localhost"]);
    expect(deployedApplicationOf({ ...state, history: JSON.parse(forged) })!.hosts).toEqual([]);
  });
});

describe("a second writer", () => {
  const db = { volumes: ["data:/data"] };
  const question = "the volume data gains a concurrent writer";

  test("is refused after a rename, unless the orphan is removed", async () => {
    const project = await deploy({ db });
    await expect(project.up({ postgres: db })).rejects.toThrow(`${question} (db, postgres)`);
    expect(await project.pods()).toHaveLength(1);
    await project.up({ postgres: db }, { orphans: "remove" });
    expect((await project.planRollback()).risks.map(({ type }) => type)).not.toContain("writer");
  });

  test("is refused when a rollback would revive it", async () => {
    const project = await deploy({ db, postgres: db });
    await project.up({ postgres: db }, { orphans: "remove" });
    await expect(project.rollBack({}, [])).rejects.toThrow(question);
  });

  test("is refused when a rollback would start a stopped orphan", async () => {
    const project = await deploy({ db });
    await stop(project.begin(), ["db"]);
    await project.up({ postgres: db }, { accepted: "all" });
    await expect(project.rollBack({ number: 2 }, [])).rejects.toThrow(question);
  });

  test("is refused by the dashboard's scale, which is a release", async () => {
    const project = await deploy({ db });
    const plan = await planScale(composeApplicationOf(project.begin()), "db", 2);
    await expect(project.scale("db", 2)).rejects.toThrow(question);
    await project.scale("db", 2, plan.risks);
    expect([(await deploymentOf(project, "db")).spec.replicas, await driftOf(project)]).toEqual([2, []]);
    expect((await planScale(composeApplicationOf(project.begin()), "db", 3)).risks).toEqual([]);
  });

  test("is refused if the first belongs to another application", async () => {
    const project = await deploy({ web: {} });
    await edit(project, "deploy db --image app -v /data --no-wait");
    const [claim] = (await deploymentOf(project, "db")).spec.template.spec.volumes!;
    project.externalVolume = claim!.persistentVolumeClaim!.claimName;
    await expect(project.up({ web: { volumes: ["outside:/data"] } })).rejects.toThrow("concurrent writer (db, web)");
  });
});
