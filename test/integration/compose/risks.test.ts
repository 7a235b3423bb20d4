/** `up` asks before it empties a variable, or gives a service an empty volume in the place of data. */
import { describe, expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { localVolumeAnnotations } from "#api/index.ts";
import { firewalledLabel, hostFirewallAnnotation } from "#api/kubun/index.ts";
import { previewUp, readClusterInventory } from "#features/compose/api/index.ts";
import { convertTestProject } from "#features/compose/api/test-project.ts";
import { listReleases } from "#features/releases/api/index.ts";
import { agent } from "./agent.ts";
import { cluster, Project, useCluster } from "./project.ts";

useCluster();

describe("a variable that has a value", () => {
  test.each([
    ["is a whole value", { environment: { TOKEN: "${PASSWORD}" } }, "TOKEN"],
    ["has an empty default", { environment: { TOKEN: "${PASSWORD:-}" } }, "TOKEN"],
    ["is passed through", { environment: ["PASSWORD"] }, "PASSWORD"],
    ["is part of a value", { environment: { URL: "postgres://app:${PASSWORD}@db/${PASSWORD}" } }, "URL"],
    ["is part of a value, with an empty default", { environment: ["URL=db://app:${PASSWORD:-}@db"] }, "URL"],
    ["is part of a command", { command: ["serve", "--password=${PASSWORD}"] }, "a command"],
  ])("and %s is not emptied unasked", async (_, web, item) => {
    const project = new Project();
    project.envFile = "PASSWORD=sesame";
    await project.up({ web });
    for (const envFile of ["", "PASSWORD="]) {
      project.envFile = envFile;
      const risks = await project.risks(await project.prepare({ web }));
      expect(risks).toEqual([{ type: "blank", name: "web", items: [item] }]);
    }
    await expect(project.up({ web })).rejects.toThrow("add --yes");
    await project.up({ web }, { accepted: "all" });
    expect(await project.up({ web })).toBeUndefined();
  });

  test("and fills a secret is not emptied unasked, even after down", async () => {
    const project = new Project();
    project.envFile = "PASSWORD=sesame";
    const web = { secrets: ["password"] };
    await project.up({ web });
    await project.down();
    project.envFile = "PASSWORD=";
    await expect(project.up({ web })).rejects.toThrow("web: /run/secrets/password");
  });

  test("may be changed, shortened or removed", async () => {
    const project = new Project();
    project.envFile = "PASSWORD=sesame";
    const common = { TOKEN: "${PASSWORD}", OPTIONAL: "${UNSET}", URL: "db://${UNSET}db" };
    await project.up({ web: { environment: { ...common, LOG: "info,sql", GONE: "1" } } });
    project.envFile = "PASSWORD=same";
    expect(await project.up({ web: { environment: { ...common, LOG: "info" } } })).toBeDefined();
  });

  test("is not emptied unasked by agent deploy", async () => {
    await agent("deploy blank --image app -e TOKEN=sesame");
    expect(await agent("deploy blank -e TOKEN=", 1)).toContain("blank: TOKEN");
  });
});

describe("an image that keeps its data elsewhere than its predecessor", () => {
  async function prepare(project: Project, path: string, mounts: readonly string[]) {
    const handle = project.begin();
    const file = { services: { db: { image: "app", volumes: mounts } }, volumes: { data: {} } };
    const imageInfo = new Map([["db", { image: "app", volumes: [path], hasHealthcheck: false }]]);
    const conversion = convertTestProject(JSON.stringify(file), { ...(await readClusterInventory(handle)), imageInfo });
    return [handle, { ...conversion, retarget: () => conversion }, { services: ["db"] }] as const;
  }

  test.each([
    ["/pg/data", "/pg/data", "/pg", "/pg/data", ["move"]],
    ["/mysql", "/mysql", "/mariadb", "/mysql", ["move"]],
    ["/pg/data", "/pg/data", "/pg", "/pg", []],
    ["/srv", "/srv/old", "/srv/new", "/srv", []],
    ["/pg/data", "/pg/data", "/pg/data", "/pg/data", []],
  ])("with a volume at %s, from %s to %s, and the volume at %s", async (mount, from, to, nextMount, expected) => {
    const project = new Project();
    await project.submit(await prepare(project, from, [`data:${mount}`]));
    const next = await prepare(project, to, [`data:${nextMount}`]);
    expect<unknown>((await previewUp(...next)).risks.map(({ type }) => type)).toEqual(expected);
    if (expected.length > 0)
      await expect(project.submit(next)).rejects.toThrow(`keeps its data in ${to}, no longer in ${from}`);
  });
});

describe("a volume name that another project uses", () => {
  async function prepare(project: Project, name: string, volume: object) {
    const handle = { ...project.begin(), project: name };
    const file = { name, services: { web: { image: "app", volumes: ["media:/media"] } }, volumes: { media: volume } };
    const conversion = convertTestProject(JSON.stringify(file), await readClusterInventory(handle));
    return [handle, conversion, { services: ["web"] }] as const;
  }

  async function deploy(project: Project, name: string, volume: object) {
    await project.submit(await prepare(project, name, volume));
    return listReleases({ client: cluster.client, namespace: project.namespace, application: `compose-${name}` });
  }

  test.each([
    ["one", { name: "films" }, "two", { name: "films" }],
    ["three", {}, "four", { name: "three_media" }],
    ["five", { name: "six_media" }, "six", {}],
  ])("is not split unasked: %s with %j, and %s with %j", async (first, own, second, other) => {
    const project = new Project();
    await deploy(new Project(), first, own);
    await expect(deploy(project, second, other)).rejects.toThrow(`the project ${first}`);
    const prepared = await prepare(project, second, other);
    await project.submit(prepared, { accepted: await project.risks(prepared) });
    expect(await project.risks(await prepare(project, second, other))).toEqual([]);
  });

  test("is not suspected of default names, or of one project in two namespaces", async () => {
    for (const [name, volume] of [
      ["seven", {}],
      ["eight", {}],
      ["nine", { name: "x" }],
      ["nine", { name: "x" }],
    ] as const)
      expect(await deploy(new Project(), name, volume)).toMatchObject([{ status: "Succeeded" }]);
  });

  test("is not suspected of files that were imported for this project", async () => {
    await deploy(new Project(), "eleven", { name: "photos" });
    const project = new Project();
    await agent(`create namespace ${project.namespace}`);
    const metadata = { name: "photos", annotations: { [localVolumeAnnotations.imported]: "true" } };
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "10Gi" } } };
    const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec };
    await cluster.waitFor(() => cluster.apply(claim, { namespace: project.namespace }));
    expect(await project.risks(await prepare(project, "twelve", { name: "photos" }))).toEqual([]);
  });

  test("is warned about if the user cannot see other projects", async () => {
    const project = new Project();
    const forbidden = { kind: "Status", apiVersion: "v1", status: "Failure", reason: "Forbidden", code: 403 };
    project.intercept = (line) => line === "GET v1/persistentvolumeclaims" && Response.json(forbidden, { status: 403 });
    await deploy(project, "ten", { name: "music" });
    expect(project.warnings.filter((each) => each.includes("music"))).toHaveLength(1);
  });
});

test("a port from before the upgrade closes only after a confirmation, and so does a rollback open it", async () => {
  const project = new Project();
  const services = { web: { restart: "always", ports: ["8097:80"] } };
  const [handle, conversion, options] = await project.prepare(services);
  const { objects, ...web } = conversion.services.get("web")!;
  const unlabeled = JSON.parse(JSON.stringify(objects).replaceAll(`,"${firewalledLabel}":"true"`, ""));
  const old = { ...conversion, services: new Map([["web", { ...web, objects: unlabeled }]]), retarget: () => old };
  await project.submit([handle, old, options]);
  expect(await project.risks(await project.prepare(services))).toEqual([]);

  const node = { name: cluster.leader!.name };
  const annotate = (text: string | null) =>
    cluster.client.patch(
      resourceReferences.nodes,
      node,
      { metadata: { annotations: { [hostFirewallAnnotation]: text } } },
      { type: "merge" },
    );
  await annotate("{}");
  await expect(project.up(services)).rejects.toThrow("web-ports: port 8097 will follow the firewall of its node");
  await project.up(services, { accepted: "all" });
  await annotate(null);
  expect((await project.planRollback()).risks).toEqual([{ type: "open", name: "web-ports", items: ["8097"] }]);
});
