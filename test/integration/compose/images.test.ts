/** Images by digest: what a name resolves to, what a rollback requires, and what the cluster collects. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import {
  clusterImageNameOf,
  clusterImages,
  digestReferenceOf,
  loadedAtAnnotation,
  qualifyImageName,
} from "#api/index.ts";
import { releaseContextOf } from "#features/compose/api/index.ts";
import { builtImageNameOf, ImagePins, pinImage, pinsNameOf, updatePulledPins } from "#features/releases/api/index.ts";
import { upsertClusterImage } from "#node/images/index.ts";
import type { ControllerContext } from "#control/controllers/controller.ts";
import { imageCollector } from "#control/controllers/image-collector/controller.ts";
import { normalizeImageName } from "#node/runtime/images/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { cluster, deploy, Project, useCluster } from "./project.ts";
import { agent } from "./agent.ts";

useCluster();

const digestOf = (digit: string) => `sha256:${digit.repeat(64)}`;
let loadCount = 0;

/** Publishes an image as a node that no longer exists. */
async function load(tag: string, digit: string, architecture = "amd64"): Promise<void> {
  const spec = {
    reference: tag,
    digest: digestOf(digit),
    id: digestOf(digit),
    architecture,
    sizeBytes: 1,
    nodeName: "gone",
    nodeRole: "server",
  } as const;
  const annotations = { [loadedAtAnnotation]: new Date(++loadCount).toISOString() };
  for (const reference of [tag, digestReferenceOf(spec)])
    await upsertClusterImage(cluster.client, { annotations, spec: { ...spec, reference } });
}

async function deployedImageOf({ namespace }: Project): Promise<string | undefined> {
  const { items } = await cluster.client.list(resourceReferences.deployments, { namespace });
  return items[0]!.spec.template.spec.containers[0]!.image;
}

const resolve = async (project: Project, name: string) =>
  (await ImagePins.read(releaseContextOf(project.begin()), [name])).resolve(name);

test("a registry image is pinned on first use, and keeps its digest after down", async () => {
  const project = await deploy({ web: {} });
  const image = await deployedImageOf(project);
  expect(image).toMatch(/^app@sha256:/);
  await project.down();
  expect(await resolve(project, "app")).toBe(image!);
});

test("a build belongs to its project, and the later of a build and a load wins", async () => {
  const project = await deploy({ web: {} });
  const context = releaseContextOf(project.begin());
  const built = builtImageNameOf(context, "mine");
  await load(built, "1");
  await load(builtImageNameOf({ ...context, application: "compose-staging" }, "mine"), "2");
  expect(await resolve(project, "mine")).toBe(`${built}@${digestOf("1")}`);
  await load("docker.io/library/mine:latest", "3");
  expect(await resolve(project, "mine")).toBe(`mine@${digestOf("3")}`);
  await load(built, "1");
  expect(await resolve(project, "mine")).toBe(`${built}@${digestOf("1")}`);

  await cluster.client.delete(resourceReferences.namespaces, { name: project.namespace });
  await cluster.clock.advance("60s");
  expect(JSON.stringify(await cluster.client.list(clusterImages))).not.toContain(`/${project.namespace}/`);
  await expect(load(built, "1")).rejects.toThrow("does not exist");
});

test("a build also stands in for its image while no profile enables the service that builds it", async () => {
  const project = await deploy({ web: {} });
  const built = builtImageNameOf(releaseContextOf(project.begin()), "acme/shop");
  await load(built, "1");
  using directory = temporaryDirectory("kubun-build-");
  const path = `${directory.path}/compose.yaml`;
  const services = { builder: { build: ".", image: "acme/shop", profiles: ["build"] }, web: { image: "acme/shop" } };
  await Bun.write(path, JSON.stringify({ services }));
  // No node has the build, and the registry's image must not replace it.
  const output = await agent(`compose -f ${path} -p shop -n ${project.namespace} up -d`, 1);
  expect(output).toContain(`does not have the image ${built}@${digestOf("1")}`);
});

test.each([
  ["pull", "Skipped"],
  ["up -d --pull always", "does not have the image"],
])("%s keeps a restored build while no profile enables the service that builds it", async (words, expected) => {
  const project = await deploy({ web: {} });
  const context = releaseContextOf(project.begin());
  const built = builtImageNameOf(context, "acme/shop");
  const readPins = () => ImagePins.read(context, ["acme/shop"]);
  for (const digit of "12") {
    await load(built, digit);
    await (await readPins()).save(context, ["acme/shop"]);
  }
  const restored = `${built}@${digestOf("1")}`;
  await (await readPins()).rollBack(context, [restored]);
  using directory = temporaryDirectory("kubun-build-");
  const path = `${directory.path}/compose.yaml`;
  const services = { builder: { build: ".", image: "acme/shop", profiles: ["build"] }, web: { image: "acme/shop" } };
  await Bun.write(path, JSON.stringify({ services }));
  const output = await agent(`compose -f ${path} -p shop -n ${project.namespace} ${words}`, "any");
  expect((await readPins()).resolve("acme/shop")).toBe(restored);
  expect(output).toContain(expected);
});

test.each(["pull", "up -d --pull always"])(
  "%s updates an image that a disabled service has never built",
  async (words) => {
    const project = await deploy({ web: {} });
    using directory = temporaryDirectory("kubun-build-");
    const path = `${directory.path}/compose.yaml`;
    const services = { dev: { build: ".", image: "acme/shop", profiles: ["dev"] }, web: { image: "acme/shop" } };
    await Bun.write(path, JSON.stringify({ services }));
    const compose = `compose -f ${path} -p shop -n ${project.namespace}`;
    await agent(`${compose} up -d`, "any");
    const current = await resolve(project, "acme/shop");
    const outdated = `acme/shop@${digestOf("7")}`;
    const context = releaseContextOf(project.begin());
    await (await ImagePins.read(context)).rollBack(context, [outdated]);
    expect(await resolve(project, "acme/shop")).toBe(outdated);
    await agent(`${compose} ${words}`, "any");
    expect(await resolve(project, "acme/shop")).toBe(current);
  },
);

test("a tenant's image or pin does not stand in for a service without build", async () => {
  const file = { db: { image: "postgres:16" } };
  const project = await deploy(file);
  const image = await deployedImageOf(project);
  const context = releaseContextOf(project.begin());
  const planted = builtImageNameOf(context, "postgres:16");
  await load(planted, "9");
  const pins = { "docker.io/library/postgres:16": { reference: `${planted}@${digestOf("9")}`, isPulled: true } };
  await project.up(file);
  await cluster.client.patch(
    resourceReferences.configMaps,
    pinsNameOf(context),
    { data: { pins: JSON.stringify(pins) } },
    { type: "merge" },
  );
  await project.up(file);
  expect(await deployedImageOf(project)).toBe(image!);
});

test("a failed image lookup is an error, and an image that cannot be pinned is a warning", async () => {
  const project = await deploy({ web: {} });
  const forbidden = () =>
    Response.json({ kind: "Status", code: 403, reason: "Forbidden", message: "denied" }, { status: 403 });
  project.intercept = (line) => line.startsWith("GET images/") && forbidden();
  await expect(project.up({ web: {} })).rejects.toThrow("denied");
  project.intercept = (line) => /^POST .*pods$/.test(line) && forbidden();
  await project.up({ web: { image: "app:2" } });
  expect(project.warnings.join()).toContain("rollback is unavailable for app:2");
  await expect(project.rollBack()).rejects.toThrow("could not be checked");
});

test("a rollback checks its image again if the first check went to a node that has just died", async () => {
  const project = await deploy({ web: {} });
  await project.up({ web: { image: "app:2" } });
  let first: string | undefined;
  project.intercept = (line) =>
    line.startsWith("GET pods/pull-") &&
    line === (first ??= line) &&
    Response.json({ metadata: {}, spec: { nodeName: "dead" } });
  await project.rollBack();
  expect(first).toBeDefined();
  expect(project.steps).toContain("web Restored");
});

test("a rollback changes nothing if its image is only on a dead node, or is gone", async () => {
  const services = { web: { image: "kubun.local/old" } };
  await load("kubun.local/old:latest", "4");
  const project = await deploy(services);
  await load("kubun.local/old:latest", "5");
  await project.up(services);
  const rollBack = async () => project.rollBack();
  await expect(rollBack()).rejects.toThrow("no ready node has the image");
  await cluster.client.delete(clusterImages, { name: clusterImageNameOf(`kubun.local/old@${digestOf("4")}`, "amd64") });
  await expect(rollBack()).rejects.toThrow("no longer in the cluster");
  expect(project.writes).toEqual([]);
});

test("after a rollback, a name resolves to the restored image until another one is loaded or built", async () => {
  const name = "kubun.local/undone";
  const project = new Project();
  for (const digit of "ab") {
    await load(`${name}:latest`, digit);
    await project.up({ web: { image: name } });
  }
  const context = releaseContextOf(project.begin());
  await (await ImagePins.read(context)).rollBack(context, [`${name}@${digestOf("a")}`]);
  await project.up({ web: { image: name } });
  const pins = await ImagePins.read(context);
  expect(pins.resolve(name)).toEndWith(digestOf("a"));
  pins.useBuild(name, digestOf("b"));
  expect(pins.resolve(name)).toEndWith(digestOf("b"));
  await load(`${name}:latest`, "b");
  expect((await ImagePins.read(context)).resolve(name)).toEndWith(digestOf("b"));
  await load(`${name}:latest`, "c");
  expect((await ImagePins.read(context)).resolve(name)).toEndWith(digestOf("c"));
});

test("an image is collected an hour after it has lost its tag, unless a release needs it", async () => {
  await load("kubun.local/kept:latest", "6");
  await (await deploy({ web: { image: "kubun.local/kept" } })).down();
  for (const digit of "78") await load("kubun.local/kept:latest", digit);
  const digits = async () =>
    (await cluster.client.list(clusterImages)).items.flatMap(
      ({ spec }) => /kept@sha256:(.)/.exec(spec.reference)?.[1] ?? [],
    );
  let nowMs = 0;
  const project = new Project();
  const world = { clock: { monotonicMs: () => nowMs }, log: { info() {} } };
  const collector = imageCollector.setUp({ client: project.begin().client, world } as unknown as ControllerContext);
  for (nowMs of [0, 59 * 60_000]) await collector.reconcile("images");
  nowMs += 60_000;
  project.intercept = (line) => line.endsWith("/cronjobs") && new Response("", { status: 403 });
  await expect(collector.reconcile("images")).rejects.toThrow();
  expect(await digits()).toEqual(["6", "7", "8"]);
  project.intercept = () => false;
  await collector.reconcile("images");
  expect(await digits()).toEqual(["6", "8"]);
});

test("clients and nodes expand image names alike", () => {
  const names = ["a", "a.b:1", "a/b", "index.docker.io/a", "localhost/a", "h:5000/a", `h.io/a:1@${digestOf("1")}`];
  expect(names.map(normalizeImageName)).toEqual(names.map(qualifyImageName));
});

test("up deploys a new load of an image that has one digest for each architecture", async () => {
  const file = { web: { image: "app:split" } };
  await load("docker.io/library/app:split", "a");
  await load("docker.io/library/app:split", "b", "arm64");
  const project = await deploy(file);
  expect(await project.up(file)).toBeUndefined();
  await load("docker.io/library/app:split", "c", "arm64");
  expect(await project.up(file)).toMatchObject({ changes: [{ name: "web", restarts: true }] });
});

test("run uses the image that a rollback has restored", async () => {
  const file = { web: { image: "restored" } };
  const project = new Project();
  const { namespace } = project;
  await project.up(file);
  const first = await deployedImageOf(project);
  await load(normalizeImageName("restored")!, "b");
  await project.up(file);
  expect(await deployedImageOf(project)).toEndWith(digestOf("b"));
  await project.rollBack();
  using directory = temporaryDirectory("kubun-run-");
  const path = `${directory.path}/compose.yaml`;
  await Bun.write(path, JSON.stringify({ services: file }));
  const [name = ""] = (await agent(`compose -f ${path} -p shop -n ${namespace} run -d web`)).split("\n");
  const pod = await cluster.client.get(resourceReferences.pods, { namespace, name });
  expect(pod.spec.containers[0]!.image).toBe(first);
});

test("the next up deploys an image that was pulled on a server", async () => {
  const file = { web: { image: "app:pulled" } };
  const project = await deploy(file);
  const repoDigests = [`docker.io/library/app@${digestOf("d")}`, `example.com/app@${digestOf("e")}`];
  const record = () => updatePulledPins(project.begin(), "docker.io/app:pulled", repoDigests);
  expect([await record(), await record()]).toEqual([[`${project.namespace}/compose-shop`], []]);
  expect(await deployedImageOf(project)).not.toEndWith(digestOf("d"));
  await project.up(file);
  expect(await deployedImageOf(project)).toBe(`app:pulled@${digestOf("d")}`);
});

test("the short name of a namespace's image gets a hint with the full name", async () => {
  const project = await deploy({ web: {} });
  const prefix = `kubun.local/ns/${project.namespace}/`;
  for (const name of ["typo:latest", "app:own"]) await load(prefix + name, "f");
  await expect(pinImage(releaseContextOf(project.begin()), "typo")).rejects.toThrow(`${prefix}typo:latest`);
  expect(await pinImage(releaseContextOf(project.begin()), "app:own")).toStartWith("app:own@");
  expect(project.warnings.join()).toContain(`${prefix}app:own`);
});
