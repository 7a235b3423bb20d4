/** What `up` and `down` delete, keep and refuse. */
import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeAnnotations } from "#api/index.ts";
import { anonymousClaimName } from "#features/compose/api/convert/anonymous-volumes.ts";
import { composeLabels, stop } from "#features/compose/api/index.ts";
import { deleteObject } from "#features/releases/api/index.ts";
import type { UpOptions } from "#features/compose/api/run/declare.ts";
import { newPod } from "../controllers/cluster.ts";
import { claimOf, apiErrorResponse } from "../controllers/storage-objects.ts";
import { cluster, deploy, Project, useCluster } from "./project.ts";

const { configMaps, deployments, namespaces, persistentVolumeClaims: claims, pods } = resourceReferences;
useCluster();

const dbCache = anonymousClaimName("db", "/cache");
const webCache = anonymousClaimName("web", "/cache");
const db = { volumes: ["data:/data", "shared:/shared", "/cache"] };
const web = { volumes: ["shared:/shared", "/cache"], depends_on: ["db"] };
const withFiles = { environment: { MODE: "old" }, configs: ["site"], secrets: ["key"], networks: ["back"] };

describe("down", () => {
  test("removes dependents first, and deletes no volume unless it is asked to", async () => {
    const project = await deploy({ db, web: { ...web, ...withFiles } });
    const all = ["data", dbCache, "shared", webCache];
    expect(await project.down({ deletesHistory: true })).toEqual(all);
    expect(project.steps).toEqual([
      "web Removed",
      "db Removed",
      `anonymous volume ${dbCache} Detached`,
      `anonymous volume ${webCache} Detached`,
    ]);
    expect(await project.objects()).toEqual(all.map((name) => `PersistentVolumeClaim/${name}`));

    expect(await project.down({ isDeleted: (name) => name === "data", deletesAnonymous: false })).toEqual(all.slice(1));
    expect(project.steps).toEqual(["volume data Removed"]);
    await project.down({ services: ["db"], deletesAnonymous: true });
    expect(await project.claims()).toEqual(["shared", webCache]);
    await project.down({ deletesAnonymous: true });
    expect(await project.claims()).toEqual(["shared"]);
  });

  test("keeps what a remaining service uses, even if that service is stopped", async () => {
    const project = await deploy({ db, web });
    const ofOthers = (await project.objects()).filter((key) => !key.includes("/web"));
    await stop(project.begin(), []);
    expect(project.steps).toEqual(["web Stopped", "db Stopped"]);
    expect(await project.pods()).toEqual([]);
    expect(await project.down({ services: ["web"], isDeleted: () => true, deletesAnonymous: true })).toEqual([]);
    expect(await project.objects()).toEqual(ofOthers);
  });

  test("deletes the one-off pods of the chosen services, and nothing outside the project", async () => {
    const project = await deploy({ db });
    const { namespace } = project;
    await cluster.client.create(claims, claimOf("foreign", { metadata: { namespace } }));
    const labels = { [composeLabels.project]: "shop", [composeLabels.oneOff]: "task" };
    await cluster.client.create(pods, {
      ...newPod("task", { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] }),
      metadata: { namespace, name: "task", labels, annotations: { [composeLabels.service]: "task" } },
    });
    await project.down({ services: ["db"], isDeleted: () => true });
    expect([await project.pods(), await project.claims()]).toEqual([["task"], ["data"]]);
    await project.down({ isDeleted: () => true });
    expect(project.writes).not.toContain("DELETE persistentvolumeclaims/foreign");
    expect([await project.pods(), await project.objects()]).toEqual([[], []]);
  });

  test("keeps a Service that a user has created with the project's labels", async () => {
    const project = await deploy({ db });
    const metadata = { namespace: project.namespace, name: "exposed", labels: { [composeLabels.project]: "shop" } };
    await cluster.client.create(resourceReferences.services, { metadata, spec: { ports: [{ port: 80 }] } });
    await project.down({ isDeleted: () => true });
    expect(await project.objects()).toContain("Service/exposed");
  });

  test("never deletes a newer object with the same name", async () => {
    const project = await deploy({ app: {} });
    const metadata = { namespace: project.namespace, name: "site" };
    await cluster.client.create(configMaps, { metadata });
    const older = { kind: "ConfigMap", metadata: { ...metadata, uid: "older" } };
    await expect(deleteObject(project.begin(), older)).rejects.toMatchObject({ reason: "Conflict" });
  });
});

describe("up", () => {
  test.each([
    ["Deployment", {}],
    ["DaemonSet", { deploy: { mode: "global" } }],
  ])("replaces the pod of a %s only if it changed, was stopped or is recreated", async (_, app) => {
    const project = await deploy({ app });
    const outcomeOf = async (service: object, options?: Parameters<typeof project.up>[1]) => {
      const [before] = await project.pods();
      await project.up({ app: service }, options);
      return [...project.steps, ...(await project.pods()).map((name) => (name === before ? "same pod" : "new pod"))];
    };
    const changed = { ...app, command: "other" };
    expect(await outcomeOf(app, { waits: true })).toEqual(["app Running", "app Healthy", "same pod"]);
    expect(await outcomeOf(changed, { unchanged: ["app"] })).toEqual(["app Running", "same pod"]);
    expect(await outcomeOf(app, { recreated: ["app"] })).toEqual(["app Started", "new pod"]);
    expect(await outcomeOf(changed)).toEqual(["app Updated", "new pod"]);
    expect(project.warnings).toEqual([]);
    await stop(project.begin(), ["app"], { timeoutSeconds: 0 });
    expect(project.steps).toEqual(["app Killed"]);
    expect(await outcomeOf(changed)).toEqual(["app Started", "new pod"]);
  });

  test("removes orphans only on request, and never their volumes or the services of other profiles", async () => {
    const project = await deploy({ app: {}, debug: {}, db: { volumes: ["data:/data"] } });
    const file = { app: {}, debug: { profiles: ["debug"] } };
    const before = await project.objects();
    await project.up(file);
    expect(project.warnings).toEqual([
      "the project shop has orphan services, which these files do not define: db. They were left as they are; to remove them, pass --remove-orphans",
    ]);
    await project.up(file, { orphans: "ignore" });
    expect(project.warnings).toEqual([]);
    expect(await project.objects()).toEqual(before);

    await expect(project.up(file, { orphans: "remove" })).rejects.toThrow("db no longer mounts the volume data");
    await project.up(file, { orphans: "remove", accepted: "all" });
    expect(project.steps).toEqual(["db Removed", "app Running"]);
    expect(await project.objects()).toEqual(before.filter((key) => !key.includes("/db")));
  });

  test("a rollback asks before it returns to an earlier anonymous volume, unless it is automatic", async () => {
    const project = await deploy({ db });
    await project.up({ db }, { recreated: ["db"], renewsVolumes: true });
    const risksOf = async (isAutomatic: boolean) => (await project.planRollback({ number: 1, isAutomatic })).risks;
    expect(await risksOf(false)).toMatchObject([{ type: "replace", name: "db" }]);
    expect(await risksOf(true)).toEqual([]);
  });

  test("renews anonymous volumes only on request and for replaced containers, and keeps the old volumes", async () => {
    const project = await deploy({ db, web });
    await project.up({ db, web }, { recreated: ["db"] });
    expect(await project.claims()).toEqual(["data", dbCache, "shared", webCache]);
    await project.up({ db, web }, { recreated: ["db"], renewsVolumes: true });
    expect(project.steps).toEqual(["db Updated", "web Running", `anonymous volume ${dbCache} Detached`]);
    await project.up({ db, web: { ...web, command: "other" } }, { renewsVolumes: true });
    expect(project.warnings).toEqual([]);
    expect(await project.claims()).toEqual(["data", dbCache, `${dbCache}-2`, "shared", webCache, `${webCache}-2`]);
    // Applying an existing claim would undo an expansion.
    await project.up({ db, web });
    expect(project.writes.filter((line) => line.includes("persistentvolumeclaims"))).toEqual([]);
  });

  test("expands a volume to the default size, but never shrinks it", async () => {
    const project = new Project();
    const sizes = [];
    for (const size of ["5Gi", "10Gi", "11Gi", undefined]) {
      project.dataSettings = { size };
      await project.up({ db });
      const { spec } = await cluster.client.get(claims, { namespace: project.namespace, name: "data" });
      sizes.push(spec.resources!.requests!["storage"]);
    }
    expect(sizes).toEqual(["5Gi", "10Gi", "11Gi", "11Gi"]);
  });

  test.each([undefined, "5Gi"])("refuses a new class for a volume of size %p, until it is converted", async (size) => {
    const project = new Project();
    project.dataSettings = { size };
    await project.up({ db });
    project.dataSettings = { size, storageClass: "replicated" };
    const { namespace } = project;
    await expect(project.up({ db })).rejects.toThrow(`agent volume move data -n ${namespace} --replicate`);

    const name = (await cluster.client.get(claims, { namespace, name: "data" })).spec.volumeName!;
    const metadata = { annotations: { [localVolumeAnnotations.directory]: "replicated.data" } };
    await cluster.client.patch(resourceReferences.persistentVolumes, { name }, { metadata }, { type: "merge" });
    await project.up({ db });
    expect(project.warnings).toEqual([]);
  });

  test("refuses a class to which no volume can be converted, and warns a user who cannot check a conversion", async () => {
    const project = await deploy({ db });
    project.dataSettings = { storageClass: "fast" };
    await expect(project.up({ db })).rejects.toThrow("use a volume with another name");
    project.dataSettings = { storageClass: "replicated" };
    project.intercept = (line) =>
      line.startsWith("GET persistentvolumes/") &&
      Response.json({ kind: "Status", code: 403, reason: "Forbidden" }, { status: 403 });
    await project.up({ db });
    expect(project.warnings).toEqual([expect.stringContaining("only if an administrator has run")]);
  });

  test("advises deleting a claim with the wrong class if it has no volume yet", async () => {
    const project = new Project();
    project.dataSettings = { storageClass: "typo" };
    await project.up({ db }, { services: [], prepared: ["db"] });
    project.dataSettings = { storageClass: "replicated" };
    await expect(project.up({ db })).rejects.toThrow("agent delete pvc data");
  });

  test("deletes an old network only when no pod needs it", async () => {
    const project = await deploy({ app: withFiles });
    const old = await project.objects(/^NetworkPolicy.*back/);
    expect(old).toHaveLength(1);
    await expect(project.up({ app: { image: "failing" } })).rejects.toThrow("app: it exited with code 3");
    expect(await project.objects()).toEqual(expect.arrayContaining(old));
    await project.up({ app: {} });
    expect(await project.objects()).not.toContainAnyValues(old);
  });

  test("explains a failure as agent status does", async () => {
    const app = { deploy: { resources: { reservations: { cpus: "500" } } } };
    await expect(new Project().up({ app }, { waits: true })).rejects.toThrow("No eligible node has enough free cpu");
  });

  test("applies a protected route before an open route, and deletes it afterwards", async () => {
    const open = { expose: [80], "x-kubun": { host: "shop.localhost" } };
    const labels = {
      "traefik.enable": "true",
      "traefik.http.routers.admin.rule": "Host(`shop.localhost`) && PathPrefix(`/admin`)",
      "traefik.http.routers.admin.middlewares": "office",
      "traefik.http.middlewares.office.ipallowlist.sourcerange": "10.0.0.0/8",
    };
    const project = await deploy({ app: { ...open, labels } });
    const routeWrites = () =>
      project.writes
        .filter((line) => /ingresses|app-http/.test(line))
        .map((line) => line.replace(/ingresses\/app-.*/, "protected"));
    expect(routeWrites()).toEqual(["PATCH services/app-http", "PATCH protected", "PATCH ingresses/app"]);
    await project.up({ app: { ...open, command: "other" } }, { accepted: "all" });
    expect(routeWrites()).toEqual(["PATCH services/app-http", "PATCH ingresses/app", "DELETE protected"]);
    expect(project.warnings).toContain(
      "app has no healthcheck, so its new container got requests without proof that it works; add one",
    );
    await project.up({ app: {} });
    expect(routeWrites().sort()).toEqual(["DELETE ingresses/app", "DELETE services/app-http"]);
  });

  test("reruns a finished task, and starts no service whose required task failed", async () => {
    const after = (required: boolean) => ({
      depends_on: { task: { condition: "service_completed_successfully", required } },
    });
    const project = await deploy({ task: {}, app: after(true) });
    expect(project.steps).toEqual(["task Started", "task Exited", "app Started"]);
    await project.up({ task: {}, app: after(true) });
    expect(project.writes).toContain("DELETE jobs/task");
    const file = { task: { image: "failing" }, app: after(false), strict: after(true) };
    await expect(project.up(file)).rejects.toThrow(/^task: it exited with code 3$/);
    expect(project.warnings).toEqual(["app starts without its optional dependency task: it exited with code 3"]);
    expect(await project.objects(/^Deployment/)).toEqual(["Deployment/app"]);
  });

  describe.each([
    ["without --wait", {}, {}],
    ["with --wait", {}, { waits: true }],
    ["with failure_action", { deploy: { update_config: { failure_action: "rollback" } } }, {}],
  ])("%s, a task that takes a while", (_, settings, options) => {
    const fileOf = (image: string) => ({
      task: { image, ...settings },
      web: { depends_on: { task: { condition: "service_completed_successfully" } } },
    });

    test("completes before its dependent starts", async () => {
      const project = new Project();
      await project.up(fileOf("slow"), options);
      expect(project.steps.slice(0, 3)).toEqual(["task Started", "task Exited", "web Started"]);
      const { items } = await cluster.client.list(pods, { namespace: project.namespace });
      expect(items.map(({ status }) => status?.phase)).toEqual(["Succeeded", "Running"]);
    });

    test("keeps its dependent from starting if it fails", async () => {
      const project = new Project();
      await expect(project.up(fileOf("failing-late"), options)).rejects.toThrow(/^task: it exited with code 3$/);
      expect(await project.objects(/^Deployment/)).toEqual([]);
    });
  });

  test("with --wait, reports a one-shot service as exited only if it has exited", async () => {
    const project = new Project();
    await project.up({ server: { image: "endless", restart: "no" }, task: { restart: "no" } }, { waits: true });
    expect(project.steps.toSorted()).toEqual(["server Healthy", "server Started", "task Exited", "task Started"]);
  });

  test("with --wait, does not take an exited dependency for a healthy one", async () => {
    const file = {
      db: { image: "instant", restart: "no", healthcheck: { test: "true" } },
      web: { depends_on: { db: { condition: "service_healthy" } } },
    };
    await expect(new Project().up(file, { waits: true })).rejects.toThrow("db: it exited with code 0");
  });

  test("restarts only the dependents that ask for it", async () => {
    const follower = { depends_on: { db: { condition: "service_started", restart: true } } };
    const file = { db: {}, follower, other: { depends_on: ["db"] } };
    const project = await deploy(file);
    const replacedBy = async (options: Partial<UpOptions>) => {
      const before = await project.pods();
      await project.up(file, options);
      return (await project.pods()).filter((name) => !before.includes(name)).map((name) => name.split("-")[0]);
    };
    expect(await replacedBy({})).toEqual([]);
    expect(await replacedBy({ services: ["db"] })).toEqual([]);
    expect(await replacedBy({ recreated: ["db"] })).toEqual(["db", "follower"]);
    expect(await replacedBy({ recreated: ["db"], services: ["db"] })).toEqual(["db", "follower"]);
  });

  test("prepares a service without a pod or a name", async () => {
    const project = new Project();
    await project.up({ db }, { services: [], prepared: ["db"] });
    expect(await project.claims()).toEqual(["data", dbCache, "shared"]);
    expect(await project.objects(/^(Deployment|Service)/)).toEqual([]);
  });

  test("lists every blocking error, and changes nothing", async () => {
    const project = await deploy({ db: { volumes: ["data:/data"] }, orphan: {} });
    const { namespace } = project;
    await cluster.client.delete(claims, { namespace, name: "data" });
    await cluster.client.create(claims, claimOf("shared", { metadata: { namespace } }));
    project.intercept = (line) => line === "PATCH deployments/app" && apiErrorResponse(403, "Forbidden");
    await expect(project.up({ db, app: { volumes: ["outside:/data"] } }, { orphans: "remove" })).rejects.toThrow(
      [
        "the PersistentVolumeClaim/data is still being deleted; try again when it is gone",
        `the namespace ${namespace} has a PersistentVolumeClaim/shared that is not part of this project; choose another name with -p`,
        "app: Forbidden",
        `the external PersistentVolumeClaim/outside does not exist in the namespace ${namespace}; remove "external: true" to start with an empty volume, or copy Docker's with "agent volume import -n ${namespace} outside docker:outside"`,
        "No service was changed.",
      ].join("\n"),
    );
    expect(project.writes).toEqual([]);
    await expect(project.up({ orphan: { image: "typo" } })).rejects.toThrow("No service was changed.");
    expect(project.writes).toEqual([]);
  });

  test("overrides manual changes, without permission to read the namespace", async () => {
    const project = await deploy({ app: {} });
    const key = { namespace: project.namespace, name: "app" };
    await cluster.client.patch(deployments, key, { spec: { replicas: 0 } }, { type: "merge" });
    project.intercept = (line) => line.includes(namespaces.plural) && apiErrorResponse(403, "Forbidden");
    await project.up({ app: {} });
    expect((await cluster.client.get(deployments, key)).spec.replicas).toBe(1);
    for (const { plural } of [namespaces, deployments]) {
      project.intercept = (line) => line.includes(` ${plural}/`) && apiErrorResponse(500, "InternalError");
      await expect(project.up({ app: {} })).rejects.toThrow("InternalError");
    }
  });
});

test("the owner of a network keeps its pod, whichever profiles are active", async () => {
  const file = { vpn: {}, dl: { network_mode: "service:vpn", profiles: ["dl"], volumes: ["/config"] } };
  const project = await deploy(file);
  const [[owner], claims] = [await project.pods(), await project.claims()];
  for (const profile of ["", "dl", ""]) {
    project.envFile = `COMPOSE_PROFILES=${profile}`;
    await project.up(file);
    expect(await project.pods()).toContain(owner!);
    expect(await project.claims()).toEqual(claims);
  }
});
