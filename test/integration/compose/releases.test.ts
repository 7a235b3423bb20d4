/** The release history of a Compose project, and rollbacks. */
import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { previewUp, releaseContextOf, restart, stop } from "#features/compose/api/index.ts";
import { releaseManifestsOf } from "#features/releases/api/manifests.ts";
import { listApplicationObjects, listReleases } from "#features/releases/api/index.ts";
import { apiErrorResponse } from "../controllers/storage-objects.ts";
import { cluster, deploy, Project, useCluster } from "./project.ts";

const { configMaps, cronJobs, deployments, replicaSets, secrets } = resourceReferences;
useCluster();

const historyOf = async (project: Project) =>
  (await listReleases(releaseContextOf(project.begin()))).map(({ number, status }) => `${number} ${status}`);
const rollBack = (project: Project, number?: number) => project.rollBack({ number });
const manifestsOf = async (project: Project) =>
  releaseManifestsOf(await listApplicationObjects(releaseContextOf(project.begin())));
const version = (value: string) => ({ environment: { PASSWORD: value } });
const afterMigration = { depends_on: { migrate: { condition: "service_completed_successfully" } } };

describe("release history", () => {
  test("records only an up that changes something, and not one after stop or restart", async () => {
    const web = {
      ...version("one"),
      ...afterMigration,
      configs: ["site"],
      expose: [80],
      "x-kubun": { host: "a.localhost" },
    };
    const file = { web, migrate: {}, agent: { deploy: { mode: "global" } } };
    const project = new Project();
    expect(await project.up(file, { source: { commit: "abc" } })).toMatchObject({
      commit: "abc",
      user: expect.any(String),
    });
    await project.up(file);
    await restart(project.begin(), ["web"]);
    await stop(project.begin(), []);
    await project.up(file);
    expect(await historyOf(project)).toEqual(["1 Succeeded"]);
  });

  test("a dry run writes nothing, and neither it nor a record reveals a secret", async () => {
    const follower = { depends_on: { web: { condition: "service_started", restart: true } } };
    const project = await deploy({ web: version("one"), db: {}, follower });
    const file = { web: { ...version("hunter2"), command: "serve --key hunter2" }, db: {}, follower };
    const preview = await previewUp(...(await project.prepare(file)));
    expect(project.writes).toEqual([]);
    expect(preview.restarts).toEqual(["web", "follower"]);
    expect(preview.changes.flatMap(({ fields }) => fields.map(({ path }) => path))).toEqual(["args", "env.PASSWORD"]);
    await project.up(file);
    const records = await cluster.client.list(configMaps, { namespace: project.namespace });
    expect(JSON.stringify([preview, records])).not.toMatch(new RegExp(`hunter2|${btoa("hunter2")}`));
  });

  test("failures do not displace the last successful release, and print the container's log", async () => {
    const project = await deploy({ web: {} });
    project.historyLimit = 2;
    for (const value of ["a", "b", "c"])
      await expect(project.up({ web: { image: "noisy", ...version(value) } })).rejects.toThrow("web | no such table");
    expect(await historyOf(project)).toEqual(["1 Succeeded", "3 Failed", "4 Failed"]);
    expect(await rollBack(project)).toMatchObject({ number: 5, rollbackTo: 1 });
  });

  test("a diff omits the Services of virtual IPs", async () => {
    const { changes } = await previewUp(...(await new Project().prepare({ web: {} })));
    expect(changes.filter(({ kind }) => kind === "Service")).toMatchObject([{ name: "web" }]);
  });

  test("a release that cannot be recorded changes nothing", async () => {
    const project = await deploy({ web: {} });
    await cluster.client.create(resourceReferences.resourceQuotas, {
      metadata: { namespace: project.namespace, name: "few" },
      spec: { hard: { configmaps: "1" } },
    });
    await cluster.clock.advance("2s");
    await expect(project.up({ web: version("two") })).rejects.toThrow("exceeded quota: few");
    expect(project.writes).toEqual([]);
    expect(await historyOf(project)).toEqual(["1 Succeeded"]);
  });

  test("a failed up schedules no new code, and names the services that it has updated", async () => {
    const report = { "x-kubun": { schedule: "@yearly" } };
    const project = await deploy({ report, worker: {}, web: {} });
    const file = { report: { ...report, command: "new" }, worker: { command: "new" }, web: { image: "failing" } };
    await expect(project.up(file)).rejects.toThrow("web: it exited");
    expect(project.writes).not.toContain("PATCH cronjobs/report");
    expect(project.warnings.join()).toContain("partly applied, to worker");
  });

  test("the next up completes a deployment that the API server kept failing", async () => {
    const project = await deploy({ web: version("one") });
    project.intercept = () =>
      project.writes.includes("PATCH deployments/web") && apiErrorResponse(500, "InternalError");
    await expect(project.up({ web: version("two") })).rejects.toThrow("InternalError");
    project.intercept = () => false;
    expect(await historyOf(project)).toEqual(["1 Succeeded", "2 Failed"]);
    await project.up({ web: version("two") });
    expect(project.steps).toEqual(["web Updated"]);
    expect(await historyOf(project)).toEqual(["1 Succeeded", "2 Failed", "3 Succeeded"]);
  });

  test("a Secret is kept while a release, a ReplicaSet or a CronJob refers to it", async () => {
    const project = await deploy({ web: version("one") });
    const { namespace } = project;
    const [secret] = await project.objects(/^Secret/);
    const [replicaSet] = (await cluster.client.list(replicaSets, { namespace })).items;
    const isKeptAfter = async (value: string) => {
      await project.up({ web: version(value) });
      return (await project.objects()).includes(secret!);
    };
    project.historyLimit = 2;
    expect([await isKeptAfter("two"), await isKeptAfter("three")]).toEqual([true, true]);
    const template = { spec: { ...replicaSet!.spec.template.spec, restartPolicy: "Never" as const } };
    const metadata = { namespace, name: "report" };
    await cluster.client.create(cronJobs, {
      metadata,
      spec: { schedule: "@yearly", jobTemplate: { spec: { template } } },
    });
    await cluster.client.delete(replicaSets, { namespace, name: replicaSet!.metadata.name });
    expect(await isKeptAfter("three")).toBe(true);
    await cluster.client.delete(cronJobs, metadata);
    expect(await isKeptAfter("three")).toBe(false);
  });

  test("up warns if the project was deployed from another source", async () => {
    const project = new Project();
    await project.up({ web: {} }, { source: { source: "a:/shop" } });
    await project.up({ web: version("one") }, { source: { source: "b:/shop" } });
    expect(project.warnings.join()).toContain("from a:/shop, and these files come from b:/shop");
  });

  test("up removes the fields that rollout undo has restored", async () => {
    const project = await deploy({ web: { command: "old" } });
    const name = { namespace: project.namespace, name: "web" };
    const { template } = (await cluster.client.get(deployments, name)).spec;
    await project.up({ web: {} });
    await cluster.client.patch(deployments, name, [{ op: "replace", path: "/spec/template", value: template }], {
      type: "json",
    });
    await project.up({ web: {} });
    expect((await cluster.client.get(deployments, name)).spec.template.spec.containers[0]!.args).toBeUndefined();
  });
});

describe("rollback", () => {
  test("restores images, variables, files, routes and services, and writes to no volume", async () => {
    const db = { volumes: ["data:/data"] };
    const routed = { expose: [80], "x-kubun": { host: "old.localhost" } };
    const project = await deploy({ db, web: { ...version("one"), ...routed, secrets: ["key"] }, worker: {} });
    const first = await manifestsOf(project);
    const second = { db, web: { image: "app:2", ...version("two") }, cache: { volumes: ["shared:/cache"] } };
    await project.up(second, { orphans: "remove" });
    await rollBack(project);
    expect(project.steps.toSorted()).toEqual(["cache Removed", "db Running", "web Restored", "worker Restored"]);
    expect(project.writes.join()).not.toContain("persistentvolumeclaims");
    expect(await manifestsOf(project)).toEqual(first);
    expect(await project.claims()).toEqual(["data", "shared"]);
    expect(await rollBack(project, 1)).toBeUndefined();
    await project.up(second, { orphans: "remove" });
    expect(project.warnings.join()).toContain("back to release 1");
  });

  test("keeps a pinned service on the node to which its data was restored", async () => {
    const [node] = (await cluster.client.list(resourceReferences.nodes)).items;
    const project = await deploy({ db: { volumes: ["data:/data"], "x-kubun": { node: node!.metadata.name } } });
    const terms =
      "/spec/template/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
    const patch = [{ op: "replace", path: `${terms}/0/matchFields/0/values`, value: ["new"] }];
    await cluster.client.patch(deployments, { namespace: project.namespace, name: "db" }, patch, { type: "json" });
    expect((await project.planRollback({ number: 1 })).changes).toEqual([]);
  });

  test("an up after a rollback keeps the fields that admission has defaulted", async () => {
    const routed = { expose: [80], "x-kubun": { host: "class.localhost" } };
    const project = await deploy({ web: routed });
    await project.up({ web: { ...routed, ...version("two") } });
    await rollBack(project);
    expect(await project.up({ web: routed })).toBeUndefined();
    const ingress = await cluster.client.get(resourceReferences.ingresses, {
      namespace: project.namespace,
      name: "web",
    });
    expect(ingress.spec.ingressClassName).toBe("kubun");
  });

  test("a route stays with kubun, which enforces its allow list, when another class is the default", async () => {
    const { ingressClasses, ingresses } = resourceReferences;
    await cluster.clock.advance("1s");
    await cluster.client.create(ingressClasses, {
      metadata: { name: "traefik", annotations: { "ingressclass.kubernetes.io/is-default-class": "true" } },
      spec: { controller: "traefik.io/ingress-controller" },
    });
    await using stack = new AsyncDisposableStack();
    stack.defer(async () => {
      await cluster.client.delete(ingressClasses, { name: "traefik" });
    });
    const labels = [
      "traefik.http.routers.web.rule=Host(`lan.localhost`)",
      "traefik.http.routers.web.middlewares=lan",
      "traefik.http.middlewares.lan.ipallowlist.sourcerange=10.0.0.0/8",
    ];
    const project = await deploy({ web: { expose: [80], labels } });
    const classes = async () =>
      (await cluster.client.list(ingresses, { namespace: project.namespace })).items.map(
        ({ spec }) => spec.ingressClassName,
      );
    expect(await classes()).toEqual(["kubun"]);
    await project.up({ web: { expose: [80] } });
    expect(await classes()).toEqual([]);
    await rollBack(project);
    expect(await classes()).toEqual(["kubun"]);
  });

  test("asks about a reverted secret after down too", async () => {
    const project = await deploy({ web: version("one") });
    await project.up({ web: version("two") });
    await project.down();
    expect((await project.planRollback()).risks).toEqual([{ type: "secret", name: "web", items: ["PASSWORD"] }]);
  });

  test("after down, a damaged last release makes it ask about every secret and volume", async () => {
    const project = await deploy({ db: { ...version("one"), volumes: ["data:/data"] } });
    await project.up({ db: { ...version("two"), volumes: ["data:/data"] } });
    await project.down();
    await cluster.client.delete(secrets, { namespace: project.namespace, name: "compose-shop.release-2" });
    const plan = await project.planRollback();
    expect(plan).toMatchObject({ damagedRelease: 2, risks: [{ items: ["PASSWORD"] }, { items: ["/data"] }] });
    expect(await project.rollBack({ number: plan.target.number })).toMatchObject({ rollbackTo: 1 });
  });

  test("reruns no migration, even after down", async () => {
    const project = await deploy({ migrate: version("one"), web: { ...afterMigration, ...version("one") } });
    await project.down();
    await expect(project.up({ migrate: { image: "failing" }, web: afterMigration })).rejects.toThrow("migrate");
    await rollBack(project);
    await cluster.clock.advance("5s");
    expect(await project.pods()).toEqual([expect.stringMatching(/^web-/)]);
  });

  test("asks about secrets, and about the image and mounts of a service with a volume", async () => {
    const project = await deploy({ db: { volumes: ["data:/data"] }, web: version("one"), worker: {} });
    await project.up({
      db: { image: "app:2", volumes: ["data:/data", "shared:/new"] },
      web: version("two"),
      worker: { image: "app:2" },
    });
    expect((await project.planRollback()).risks).toEqual([
      { type: "detach", name: "db", items: ["/new", "the volume shared"] },
      { type: "image", name: "db", items: ["/data"] },
      { type: "secret", name: "web", items: ["PASSWORD"] },
    ]);
  });

  test("changes nothing if a volume or Secret was deleted, or the release was tampered with", async () => {
    const project = await deploy({ db: { ...version("one"), volumes: ["data:/data"] } });
    const { namespace } = project;
    const expectRefusal = async (message: string) => {
      await expect(rollBack(project, 1)).rejects.toThrow(message);
      expect(project.writes).toEqual([]);
    };
    await project.down({ isDeleted: () => true });
    await expectRefusal("db needs the PersistentVolumeClaim data, which was deleted");
    const name = (await project.objects(/^Secret/))[0]!.split("/")[1]!;
    await cluster.client.delete(secrets, { namespace, name });
    await expectRefusal(`its configuration ${name} was deleted`);
    const metadata = { namespace, name: "compose-shop.release-1" };
    const binding = {
      kind: "RoleBinding",
      metadata: { name: "admin", labels: { "compose.kubun.dev/project": "shop" } },
    };
    await cluster.client.delete(secrets, metadata);
    await cluster.client.create(secrets, { metadata, stringData: { manifests: JSON.stringify([binding]) } });
    await expectRefusal("is missing or damaged");
  });
});
