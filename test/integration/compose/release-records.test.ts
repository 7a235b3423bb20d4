/** An application's history and image pins, in a real API server. */
import { afterEach, describe, expect, mock, spyOn, test } from "bun:test";
import { retainedImagesAnnotation } from "#api/application/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import { formatTime, type KubeObject, loadedAtAnnotation, loadedImagesPath, qualifyImageName } from "#api/index.ts";
import {
  deleteHistory,
  type DeploymentPlan,
  findUnusedConfigs,
  ImagePins,
  listReleases,
  pinImage,
  readRecordedReleases,
  restorableManifestsOf,
  updatePulledPins,
} from "#features/releases/api/index.ts";
import {
  beginRelease,
  closeAbandonedReleases,
  endRelease,
  type ReleaseOutcome,
} from "#features/releases/controllers/records.ts";
import { requireImages } from "#features/releases/controllers/require-images.ts";
import * as pullPod from "#features/releases/api/pull-pod.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { SharedApiServer, startMs } from "../controllers/stepper.ts";
import { podOf, readiness, terminating } from "../controllers/storage-objects.ts";

const api = new SharedApiServer();
const { configMaps, pods, secrets } = resourceReferences;
const offline = () => Promise.reject(new Error("offline"));
const web = (...images: string[]) => ({
  kind: "Deployment",
  metadata: { name: "web" },
  spec: { template: { spec: { containers: images.map((image) => ({ name: "web", image })) } } },
});
const config = (name: string) => ({ kind: "Secret", metadata: { name }, immutable: true });
afterEach(() => {
  mock.restore();
});

function start(images: readonly object[] = []) {
  const world = createFakeWorld({ startMs });
  const lines: string[] = [];
  const raw: Client["raw"] = async (path, init) =>
    path.startsWith(loadedImagesPath) ? Response.json({ items: images }) : api.client.raw(path, init);
  const context = {
    client: { ...api.client, raw },
    clock: { ...world.clock },
    signal: new AbortController().signal,
    warn: (text: string) => void lines.push(text),
    namespace: "default",
    application: "shop",
  };
  return { world, context, lines };
}

describe("the history", () => {
  const changes = (["create", "update", "delete"] as const).map((action) => ({
    kind: "Deployment",
    name: "web",
    action,
    restarts: true,
    fields: [{ path: "image", to: "a" }],
  }));
  type ReleaseDraft = DeploymentPlan["draft"] & { manifests: readonly KubeObject[] };
  async function record(
    { manifests = [web("a")], ...draft }: Partial<ReleaseDraft> = {},
    outcome: ReleaseOutcome | null = { phase: "Succeeded" },
  ) {
    const { context } = start();
    const plan = {
      state: { history: await readRecordedReleases(context) },
      manifests,
      risks: [],
      draft: { changes, authors: [], ...draft },
    };
    const release = await beginRelease(context, plan as unknown as DeploymentPlan, {
      request: "uid",
      user: "kim",
      nowMs: startMs,
    });
    if (release && outcome) await endRelease(context, release, outcome, draft.historyLimit ?? 10);
    return release;
  }
  const summary = async () =>
    (await listReleases(start().context))
      .map(({ number, status, sameAs }) => `${number} ${status}${sameAs ? ` as ${sameAs}` : ""}`)
      .join(", ");
  const other = { manifests: [web("b")] };

  test.each<[string, Partial<ReleaseDraft>[], string]>([
    ["a repetition", [{}, other, { ...other, changes: [] }], "1 Succeeded, 2 Succeeded"],
    ["what already runs", [{ changes: [] }], "1 Succeeded"],
    ["a partial deployment without changes", [{ changes: [], isPartial: true }], ""],
    ["a repair", [{}, {}, {}], "1 Succeeded, 2 Succeeded as 1, 3 Succeeded as 1"],
    [
      "a rollback",
      [{}, other, {}, { ...other, changes: [], rollbackTo: 2, historyLimit: 2 }],
      "1 Succeeded, 3 Succeeded, 4 Succeeded as 2",
    ],
  ])("after %s", async (_, drafts, expected) => {
    for (const draft of drafts) await record(draft);
    expect(await summary()).toBe(expected);
  });

  test("keeps ten releases in numeric order, and deletes the others with their Secrets", async () => {
    for (let number = 1; number <= 11; number++) await record({ manifests: [web(`${number}`)] });
    expect(await api.names(secrets)).toHaveLength(10);
    await api.client.delete(secrets, { namespace: "default", name: "shop.release-5" });
    expect((await readRecordedReleases(start().context)).flatMap(({ manifests = [] }) => manifests)).toEqual(
      [2, 3, 4, 6, 7, 8, 9, 10, 11].map((number) => web(`${number}`)),
    );
  });

  test("stores the manifests in a Secret that the record owns, and retains their images", async () => {
    const release = await record({ manifests: [web("a", "b", "a"), config("env")] });
    const { name, uid, annotations } = (await api.get(configMaps, "shop.release-1")).metadata;
    expect([annotations, release?.configNames]).toEqual([{ [retainedImagesAnnotation]: "a,b" }, ["env"]]);
    expect(await api.get(secrets, name)).toMatchObject({
      immutable: true,
      metadata: { ownerReferences: [{ kind: "ConfigMap", name, uid }] },
      data: { manifests: btoa(JSON.stringify([web("a", "b", "a")])) },
    });
  });

  test("keeps the first line of an error, up to 500 characters", async () => {
    for (const message of ["first\nsecond", "x".repeat(501)]) await record({}, { phase: "Failed", message });
    expect(await listReleases(start().context)).toMatchObject([
      { status: "Failed", message: "first" },
      { message: `${"x".repeat(500)}…` },
    ]);
  });

  test("replaces the Secret that a leader has left without its record", async () => {
    await api.add(secrets, { metadata: { name: "shop.release-1" } });
    await record();
    expect(await readRecordedReleases(start().context)).toMatchObject([{ manifests: [web("a")] }]);
  });

  test("ends an abandoned release, with a status that 6773f193d can read", async () => {
    await record({}, null);
    await closeAbandonedReleases(start().context, undefined, "uid");
    expect(await summary()).toBe("1 Deploying");
    await closeAbandonedReleases(start().context);
    expect(await summary()).toBe("1 Canceled");
    expect((await api.get(configMaps, "shop.release-1")).data!["release"]).toContain('"status":"Interrupted"');
  });

  test("rejects a record that is empty or has another number", async () => {
    for (const data of [{ release: JSON.stringify({ ...(await record()), number: 2 }) }, null]) {
      await api.patch(configMaps, "shop.release-1", { data });
      await expect(summary()).rejects.toThrow(
        'damaged; to discard it, run "agent delete configmap -n default shop.release-1"',
      );
    }
  });

  test.each<[string, KubeObject[]]>([
    ["its configuration", [config("b"), config("a")]],
    ["configuration that is gone or mutable", [config("a"), config("gone"), config("mutable")]],
    ["a claim", [{ kind: "PersistentVolumeClaim", metadata: {} }]],
    ["a foreign kind", [{ kind: "Role", metadata: {} }]],
  ])("reads a release with %s", async (_, more) => {
    await record({ manifests: [web("a"), ...more] });
    const { context } = start();
    const [recorded] = await readRecordedReleases(context);
    const present = [...["other", "a", "b"].map(config), { ...config("mutable"), immutable: false }];
    const read = Promise.try(() => restorableManifestsOf(context, recorded!, present, ({ kind }) => kind !== "Role"));
    expect(await read.then((all) => all.map(({ metadata }) => metadata.name).join(), String)).toMatchSnapshot();
  });

  test("keeps the configuration that a release or a pod in the namespace needs", async () => {
    await record({ manifests: [config("retained")] });
    await api.add(pods, podOf("web", [], { spec: { imagePullSecrets: [{ name: "used" }] } }));
    await api.add(pods, podOf("unused", [], { metadata: { namespace: "kube-public" } }));
    const configs = ["retained", "used", "unused"].map(config);
    for (const count of [0, 1, 3])
      expect(await findUnusedConfigs(start().context, configs.slice(0, count))).toEqual(configs.slice(2, count));
    expect(await findUnusedConfigs(start().context, configs, () => true)).toEqual(configs.slice(1));
  });
});

describe("images", () => {
  const key = "docker.io/library/web:1";
  const built = "kubun.local/ns/default/shop/web:1";
  const image = (
    name: string,
    digest: string,
    {
      second = 1,
      isAvailable = true,
      ...spec
    }: { second?: number; isAvailable?: boolean; id?: string; nodeRole?: string } = {},
  ) => ({
    metadata: { annotations: { [loadedAtAnnotation]: formatTime(second * 1000) } },
    spec: {
      reference: qualifyImageName(name),
      digest: `sha256:${digest}`,
      id: digest,
      nodeRole: "server",
      nodeName: "m1",
      ...spec,
    },
    status: { isAvailable },
  });
  const old = { reference: "web:1@sha256:old" };
  const oldImage = (more: object = {}) => image("web@sha256:old", "old", more);
  const oldPull = { ...old, isPulled: true };
  const addPins = (pins: object, name = "shop.images") =>
    api.add(configMaps, { metadata: { name }, data: { pins: JSON.stringify(pins) } });
  const storedPins = async (name = "shop.images") => JSON.parse((await api.get(configMaps, name)).data!["pins"]!);
  const pulled = { type: "pulled", description: "", digest: "sha256:new" } as const;
  const local = { ...pulled, mayBeLocal: true };
  const failed = { type: "failed", message: "not found" } as const;
  const unchecked = { type: "unchecked", message: "no node" } as const;
  const always = { policy: "Always" } as const;
  const perArchitecture = [image("web:1", "b"), image("web:1", "a")];

  function answerPulls(lines: string[], outcomes: pullPod.PullOutcome[]) {
    spyOn(pullPod, "pullOnNode").mockImplementation(async (_, name, { podSpec, ...options }) => {
      lines.push(`pull ${name} ${JSON.stringify(options)}${podSpec ? " for its pod" : ""}`);
      return outcomes.shift()!;
    });
  }

  test.each<[string, object[], object | undefined, string, boolean]>([
    ["a pin whose image is gone", [image("other", "old")], old, "web:1", false],
    ["a pin from a registry", [], oldPull, old.reference, false],
    ["a pin that has lost its tag", [oldImage()], old, old.reference, true],
    ["a later build", [image("web:1", "a"), image(built, "b", { second: 2 })], undefined, `${built}@sha256:b`, true],
    ["a simultaneous load", [image("web:1", "a"), image(built, "b")], undefined, "web:1@sha256:a", true],
    [
      "a worker's later load",
      [image("web:1", "a", { second: 2, nodeRole: "worker" }), image(built, "b")],
      undefined,
      `${built}@sha256:b`,
      true,
    ],
    ["a build that a pull has replaced", [image(built, "b")], { ...oldPull, loadedMs: 1000 }, old.reference, true],
    ["the same image in another manifest", [oldImage(), image("web:1", "a", { id: "old" })], old, old.reference, true],
    [
      "the same image, if the pin is unavailable",
      [oldImage(), oldImage({ isAvailable: false }), image("web:1", "a", { id: "old" })],
      old,
      "web:1@sha256:a",
      true,
    ],
    ["a load that was rolled back", [oldImage(), image("web:1", "a")], { ...old, loadedMs: 1000 }, old.reference, true],
    [
      "a load after a rollback",
      [oldImage(), image("web:1", "b", { second: 2 })],
      { ...old, loadedMs: 1000 },
      "web:1@sha256:b",
      true,
    ],
  ])("a name resolves with %s", async (_, images, pin, reference, isLoaded) => {
    await addPins({ [key]: pin });
    const pins = await ImagePins.read(start(images).context, ["web:1"]);
    expect([pins.resolve("web:1"), pins.isLoaded("web:1")]).toEqual([reference, isLoaded]);
  });

  test("the caller's own build wins, even if it was rolled back", async () => {
    await addPins({ [key]: { ...old, loadedMs: 1000 } });
    const pins = await ImagePins.read(start([oldImage(), ...perArchitecture]).context);
    expect(["web:1", "other", "web@sha256:old"].map((name) => pins.unpinnedIdsOf(name))).toEqual([
      "a,b",
      undefined,
      undefined,
    ]);
    pins.useBuild("web:1", "sha256:b");
    expect([pins.resolve("web:1"), pins.resolve("web@sha256:old")]).toEqual([`${built}@sha256:b`, "web@sha256:old"]);
  });

  test.each<[string, object[], pullPod.PullOutcome[], Parameters<typeof pinImage>[2]]>([
    ["a registry image", [], [pulled], {}],
    ["a loaded image", [image("web:1", "a")], [], {}],
    ["a loaded image despite an update", [image("web:1", "a")], [pulled], always],
    ["an update", [], [local], always],
    ["a missing image", [], [failed], {}],
    ["an unchecked image", [], [unchecked], {}],
    ["an unchecked update", [], [unchecked], always],
    ["an image without a digest", [], [{ ...pulled, digest: undefined }], {}],
    ["a confirmed digest", [], [local, pulled], {}],
    ["an unconfirmed digest", [], [local, failed], { podSpec: { containers: [] } }],
    [
      "an image that is never pulled",
      [],
      [local],
      { podSpec: { containers: [{ name: "web", imagePullPolicy: "Never" }] } },
    ],
    ["one load for each architecture", perArchitecture, [pulled], {}],
    ["the namesake of a namespace's image", [image("kubun.local/ns/default/web:1", "a")], [pulled], {}],
    ["the short name of a namespace's image", [image("kubun.local/ns/default/web:1", "a")], [failed], {}],
  ])("pinning %s", async (_, images, outcomes, options) => {
    const { context, lines } = start(images);
    answerPulls(lines, outcomes);
    const result = await pinImage(context, "web:1", options).catch(String);
    expect(
      [...lines, `result: ${result}`, await storedPins().then(JSON.stringify, () => "no pins")].join("\n"),
    ).toMatchSnapshot();
  });

  test("pinning the same digest writes nothing, and deletes only the application's old pull pods", async () => {
    const { context, world } = start();
    await addPins({ [key]: oldPull });
    for (const name of ["other", "shop"])
      await api.add(pods, podOf(name, [], { metadata: { labels: { "kubun.dev/pull-for": name } } }));
    answerPulls([], [{ ...pulled, digest: "sha256:old" }]);
    context.client.update = offline;
    await pinImage(context, "web:1", {});
    expect(await api.names(pods)).toEqual(["other", "shop"]);
    await world.advance(2 * 60 * 60_000);
    await pinImage(context, "web:1", always);
    expect(await api.names(pods)).toEqual(["other", "shop (terminating)"]);
  });

  test("the 500 most recently changed pins are kept", async () => {
    await addPins({
      [key]: old,
      ...Object.fromEntries(Array.from({ length: 500 }, (_, index) => [`app${index}`, old])),
    });
    await pinImage(start([image("web:1", "a")]).context, "web:1", {});
    const names = Object.keys(await storedPins());
    expect([names.length, names[0], names.at(-1)]).toEqual([500, "app1", key]);
  });

  test("two commands that pin at the same time keep each other's names and commits", async () => {
    const { context } = start([image(built, "a"), image("db:1", "b")]);
    const [first, second] = await Promise.all([ImagePins.read(context, ["web:1"]), ImagePins.read(context)]);
    first.useBuild("web:1", "sha256:a", { commit: "abc" });
    await Promise.all([first.save(context, ["web:1"]), second.save(context, ["db:1"])]);
    expect(Object.keys(await storedPins())).toHaveLength(2);
    const pins = await ImagePins.read(context, ["web:1"]);
    expect([pins.sourceOf("web:1"), pins.sourceOf("db:1")]).toMatchObject([{ commit: "abc" }, undefined]);
  });

  test("damaged pins are an error until they are deleted", async () => {
    const { context } = start();
    await api.add(configMaps, { metadata: { name: "shop.images" } });
    await expect(ImagePins.read(context)).rejects.toThrow("agent delete configmap -n default shop.images");
    await deleteHistory(context);
    await ImagePins.read(context);
  });

  test.each<[string, object[], object]>([
    ["a pull", [], oldPull],
    ["a load", [oldImage(), image("web:1", "a")], { ...old, isPulled: false }],
  ])("a rollback pins %s", async (_, images, expected) => {
    const { context } = start(images);
    const unrelated = { "docker.io/library/db:1": oldPull };
    await addPins({ ...unrelated, [key]: { reference: "web:1@sha256:a", isPulled: true } });
    await (await ImagePins.read(context)).rollBack(context, ["web:1", "web:2@sha256:x", old.reference]);
    expect(await storedPins()).toEqual({ ...unrelated, [key]: expected });
  });

  test("a pull on a server updates only outdated pins from the registry", async () => {
    const { context, lines } = start();
    const all = {
      "a.images": oldPull,
      "busy.images": oldPull,
      "current.images": { ...oldPull, reference: "web:1@sha256:a" },
      "loaded.images": old,
      "none.images": undefined,
      settings: oldPull,
      "shop.images": oldPull,
    };
    for (const [name, pin] of Object.entries(all)) await addPins({ other: old, [key]: pin }, name);
    await api.add(configMaps, { metadata: { name: "empty.images" } });
    spyOn(context.client, "update").mockImplementationOnce(offline);
    const digests = ["web@sha256:a", "web@sha256:b", "web@sha256:c", "db@sha256:d"].map(qualifyImageName);
    expect(await updatePulledPins(context, "web:1", digests.slice(3))).toEqual([]);
    expect(await updatePulledPins(context, "web:1", digests)).toEqual(["default/busy", "default/shop"]);
    expect(lines).toEqual(["default/a keeps its recorded digest: offline"]);
    expect(await storedPins()).toEqual({ other: old, [key]: { ...oldPull, reference: "web:1@sha256:c" } });
  });

  test.each<[string, string[], pullPod.PullOutcome[]]>([
    ["are obtainable", ["ready@sha256:1", old.reference, `${built}@sha256:old`, built], [pulled, pulled, pulled]],
    ["are gone or on lost nodes", [old.reference, `${built}@sha256:gone`, "db@sha256:down"], []],
    ["run only in pods that prove nothing", ["unready@sha256:1", "leaving@sha256:1"], [failed, unchecked]],
  ])("a rollback whose images %s", async (_, names, outcomes) => {
    const { context, lines } = start([
      image("db:1", "down", { isAvailable: false }),
      oldImage({ isAvailable: false }),
      oldImage(),
    ]);
    for (const [name, state] of Object.entries({
      ready: readiness(true),
      unready: readiness(false),
      leaving: { ...readiness(true), metadata: terminating },
    }))
      await api.add(pods, podOf(name, [], { ...state, spec: web(`${name}@sha256:1`).spec.template.spec }));
    answerPulls(lines, outcomes);
    const result = await requireImages(context, [web(...names)]).then(() => "proceeds", String);
    expect([...lines, result].join("\n")).toMatchSnapshot();
  });
});
