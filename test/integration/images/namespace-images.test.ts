/** Retained digests, and the editors of two namespaces against each other's images. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import {
  createClient,
  deleteNamespaceImage,
  findDanglingImages,
  listLoadedImages,
  resourceReferences,
} from "#api/client/index.ts";
import { clusterImageNameOf, clusterImages, keptImageNameOf } from "#api/index.ts";
import { concatBytes } from "#lib/base/index.ts";
import { imageCommands, upsertClusterImage } from "#node/images/index.ts";
import { ImageReplicator } from "#node/images/replicator.ts";
import { namespaceRefusalOf } from "#node/kubelet/containers/images.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { until } from "../../support/eventually.ts";
import {
  buildImage,
  type Bytes,
  fakeRegistry,
  manifestOf,
  newScratchDirectory,
  serveImage,
  sha256,
  tarOf,
} from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { type ImageCluster, startCluster } from "./cluster.ts";

describe.skipIf(cannotRun(noRoot))("namespace images", () => {
  let cluster: ImageCluster;
  const node = (name: string) => cluster.node(name);
  /** Each user edits the namespace of the same name. */
  const transportOf = (username: string) => (request: Request) =>
    cluster.api.server.handle(request, { username, groups: ["system:authenticated"] });
  const clientOf = (user: string) => createClient({ transport: transportOf(user), userAgent: "test" });

  beforeAll(async () => {
    cluster = await startCluster(["s1", "s2", "w1"]);
    for (const name of ["red", "blue", "small", "small2", "small3", "copy"]) {
      const annotations = { "kubun.dev/image-quota": name.startsWith("small") ? "100k" : "1G" };
      await cluster.administrator.create(resourceReferences.namespaces, { metadata: { name, annotations } });
      for (const role of ["edit", "view"]) {
        await cluster.api.call("POST", `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}/rolebindings`, {
          metadata: { name: role },
          roleRef: { kind: "ClusterRole", name: `system:aggregate-to-${role}` },
          subjects: [{ kind: "User", name }],
        });
      }
    }
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  async function send(user: string, method: string, path: string, body?: string | Bytes, headers = {}) {
    const response = await transportOf(user)(
      new Request(`https://server:6443/v2/${path}`, { method, body: body ?? null, headers }),
    );
    return `${response.status} ${await response.text()}`.trim();
  }

  const upload = (user: string, blob: string | Bytes) =>
    send(user, "POST", `ns/${user}/x/blobs/uploads/?digest=${sha256(blob)}`, blob);

  /** Pushes a multi-platform image as `NAME:1`, with one layer for the output of each command. */
  async function push(user: string, name: string, ...commands: string[]) {
    const image = buildImage(commands.map((command) => tarOf(`${command} > file`)));
    const manifest = manifestOf(image, "application/vnd.oci.image.layer.v1.tar+gzip");
    const platform = { os: "linux", architecture: node("s1").images.architecture };
    const index = JSON.stringify({
      schemaVersion: 2,
      manifests: [{ digest: sha256(manifest), size: manifest.length, platform }],
    });
    const answers = [
      await upload(user, image.config),
      ...(await Array.fromAsync(image.layers, ({ compressed }) => upload(user, compressed))),
      await send(user, "PUT", `ns/${user}/${name}/manifests/${sha256(manifest)}`, manifest),
      await send(user, "PUT", `ns/${user}/${name}/manifests/1`, index),
    ];
    const failure = answers.find((each) => each !== "201");
    if (failure) throw new Error(failure);
    return { image, manifest, reference: `kubun.local/ns/${user}/${name}:1@${sha256(index)}` };
  }

  test("a digest stays replicated and runnable after its tag moves or is removed", async () => {
    const { reference } = await push("red", "web", "printf one");
    const second = await push("red", "web", "printf two");
    await node("s1").shared.remove("kubun.local/ns/red/web:1");
    await until(() => node("s2").textOf(reference) === "one" && node("s2").textOf(second.reference) === "two");
    const id = await node("w1").shared.pull(reference, {});
    expect([node("w1").textOf(reference), await node("w1").shared.hasDigestOf(reference, id)]).toEqual(["one", true]);

    const [unused, ...others] = findDanglingImages(await listLoadedImages(clientOf("red"), "red"), [second.reference]);
    await deleteNamespaceImage(clientOf("red"), unused!);
    await until(() => cluster.nodes.values().every((each) => each.textOf(id) === undefined));
    expect(others).toEqual([]);
  });

  test("an image keeps its files while a deleted namespace has it under another name", async () => {
    const { reference } = await push("red", "undone", "printf undone");
    const { administrator } = cluster;
    async function rename(nameOf: (reference: string) => string): Promise<void> {
      const entries = (await administrator.list(clusterImages)).items.filter(({ spec }) =>
        spec.reference.includes("undone"),
      );
      await until(() => entries.every(({ spec }) => node("s1").images.tags().has(spec.reference)));
      // The replicators would copy to the new names by themselves, if they were fast enough.
      using _stalled = spyOn(ImageReplicator.prototype, "check").mockReturnValue();
      for (const { metadata, spec } of entries) {
        const name = clusterImageNameOf(nameOf(spec.reference), spec.architecture);
        const renamed = { ...spec, reference: nameOf(spec.reference) };
        await administrator.create(clusterImages, {
          metadata: { name, annotations: metadata.annotations },
          spec: renamed,
        });
      }
      for (const { metadata } of entries) await administrator.delete(clusterImages, metadata);
      await until(() =>
        cluster.nodes.values().every(({ images }) => entries.every(({ spec }) => !images.tags().has(spec.reference))),
      );
      const { images } = node("s1");
      for (const { spec } of entries)
        expect(await images.holds({ ...spec, reference: nameOf(spec.reference) })).toBe(true);
    }

    await rename((each) => keptImageNameOf(each, "1f0c"));
    const listed = await listLoadedImages(clientOf("red"), "red");
    expect(listed.filter(({ spec }) => spec.reference.includes("undone"))).toEqual([]);
    await rename((each) => each.replace("deleted.1f0c", "red"));
    await node("w1").shared.pull(reference, {});
    expect(node("w1").textOf(reference)).toBe("undone");
  });

  test("a backup restores an untagged image under its index digest, also into another namespace", async () => {
    const { reference } = await push("red", "saved", "printf saved");
    await push("red", "saved", "printf newer");
    const { images, shared } = node("s1");
    const entries = (await cluster.administrator.list(clusterImages)).items.filter(({ spec }) =>
      spec.reference.includes("saved"),
    );
    const path = join(newScratchDirectory(), "images.tar");
    const archive = shared.archiveUsable(
      entries.map(({ spec }) => spec.reference),
      ({ reason }) => expect.unreachable(reason),
    );
    await Bun.write(path, concatBytes(await Array.fromAsync(archive)));
    const { loadUsable } = imageCommands(images, shared, async () => {});
    expect(await loadUsable(path)).toMatchObject({ warnings: [], skipped: [] });
    for (const {
      metadata: { name = "", annotations },
      spec,
    } of entries)
      expect(await cluster.administrator.get(clusterImages, { name })).toMatchObject({
        metadata: { annotations },
        spec,
      });

    await loadUsable(path, { source: "red", target: "copy", digests: [] });
    await until(() => node("s2").textOf(reference.replace("/red/", "/copy/")) === "saved");
  });

  test("an editor can write no name outside the namespace", async () => {
    const { manifest } = await push("blue", "own", "printf own");
    for (const path of ["nginx", "ns/red/web"])
      expect(await send("blue", "PUT", `${path}/manifests/1`, manifest)).toMatch(
        /^403 .*ns\/NAMESPACE.*kubun:image-pusher/,
      );
    for (const name of ["nginx:1", "kubun.local/ns/red/web:1", "kubun.local/ns/blue-2/web:1"]) {
      const headers = { "kubun-image-names": name };
      expect(await send("blue", "PUT", `ns/blue/x/manifests/${sha256(manifest)}`, manifest, headers)).toStartWith(
        "403",
      );
    }
    const [own] = await listLoadedImages(clientOf("blue"), "blue");
    await expect(deleteNamespaceImage(clientOf("red"), own!)).rejects.toThrow("forbidden");
    await expect(
      clientOf("red").raw(`/kubun/v1/images/red/${own!.metadata.name}`, { method: "DELETE" }),
    ).rejects.toThrow("not found");
    expect((await node("w1").load("kubun.local/ns/red/new:1", "evil")).warnings[0]).toContain("images of a namespace");
  });

  test("knowing the digests of another namespace's image grants no access", async () => {
    const { image, manifest, reference } = await push("red", "secret", "printf secret");
    const layer = sha256(image.layers[0]!.compressed);
    await upload("blue", image.config);
    const answers = [
      await send("blue", "GET", `ns/red/secret/blobs/${layer}`),
      await send("blue", "GET", `ns/blue/x/blobs/${layer}`),
      await send("blue", "GET", `ns/blue/x/manifests/${sha256(manifest)}`),
      await send("blue", "POST", `ns/blue/x/blobs/uploads/?mount=${layer}&from=ns/red/secret`),
      await send("blue", "PUT", "ns/blue/x/manifests/1", manifest),
    ];
    expect(answers.map((each) => each.slice(0, 3))).toEqual(["403", "404", "404", "202", "400"]);
    expect(JSON.stringify(await listLoadedImages(clientOf("blue"), "blue"))).not.toContain("/red/");

    using hostile = fakeRegistry(serveImage({ ...buildImage([tarOf("touch other")]), config: image.config }).content);
    await expect(node("s1").shared.pull(`${hostile.host}/x:1`, {})).rejects.toThrow("mismatch");

    const found = (await node("s1").images.status(reference))!;
    const mayRun = (namespace: string, name: string) =>
      !namespaceRefusalOf({ metadata: namespacedMeta({ namespace }), spec: { containers: [] } }, name, found, true);
    expect([mayRun("red", reference), mayRun("blue", reference), mayRun("blue", found.id)]).toEqual([
      true,
      false,
      false,
    ]);
  });

  test("the quota and the listed size count unpacked bytes", async () => {
    const layer = "{ head -c 20000 /dev/urandom; head -c 100000 /dev/zero; }";
    await expect(push("small2", "web", layer)).rejects.toThrow("image quota");
    await push("blue", "large", layer);
    const listed = await listLoadedImages(clientOf("blue"), "blue");
    expect(listed.find(({ spec }) => spec.reference.endsWith("/large:1"))!.spec.sizeBytes).toBeGreaterThan(120_000);
  });

  test("unpacking stops at the quota, which all layers share", async () => {
    using stage = spyOn(node("s1").images, "stage");
    await expect(push("small2", "web", "head -c 70000 /dev/zero", "head -c 70001 /dev/zero")).rejects.toThrow(
      "image quota",
    );
    await expect(stage.mock.results[0]!.value).rejects.toThrow("size limit");
  });

  test("a push counts an image that another server has accepted in the meantime", async () => {
    const { images } = node("s1");
    const digest = sha256("rival");
    const rival = { reference: "kubun.local/ns/small3/rival:1", id: digest, digest, sizeBytes: 60_000 };
    const spec = { ...rival, architecture: "riscv64", nodeName: "s2", nodeRole: "server" } as const;
    const stage = images.stage.bind(images);
    using _ = spyOn(images, "stage").mockImplementation(async (image) => {
      await upsertClusterImage(cluster.administrator, { annotations: {}, spec });
      return stage(image);
    });
    await expect(push("small3", "web", "head -c 30000 /dev/urandom")).rejects.toThrow("image quota");
    expect(await listLoadedImages(clientOf("small3"), "small3")).toMatchObject([{ spec }]);
    await until(
      () =>
        !images
          .tags()
          .keys()
          .some((name) => name.includes("/small3/")),
    );
  });

  test("a node reports an image that it has failed to remove, until the image is gone", async () => {
    const { images, shared } = node("s1");
    const name = "kubun.local/ns/blue/stuck:1";
    await push("blue", "stuck", "printf stuck");
    using _ = spyOn(images, "remove").mockImplementationOnce(() => Promise.reject(new Error("read-only")));
    const loaded = await listLoadedImages(clientOf("blue"), "blue");
    await deleteNamespaceImage(
      clientOf("blue"),
      loaded.find(({ spec }) => spec.reference === name)!,
    );
    await until(() => shared.removalFailures().join().includes("read-only"));
    await shared.remove(name);
    expect(shared.removalFailures()).toEqual([]);
  });

  test("nodes drop the files of a removed digest, although another digest has the same image ID", async () => {
    const { image, manifest, reference } = await push("blue", "twin", "printf twin");
    const twin = `${manifest} `;
    expect(await send("blue", "PUT", "ns/blue/twin/manifests/1", twin)).toBe("201");
    const isStored = (text: string) => node("s1").images.blob(sha256(text)) !== undefined;
    expect([manifest, twin].map(isStored)).toEqual([true, true]);
    const images = await listLoadedImages(clientOf("blue"), "blue");
    await deleteNamespaceImage(
      clientOf("blue"),
      images.find(({ spec }) => spec.reference === reference.replace(":1@", "@"))!,
    );
    await until(() => !isStored(manifest));
    expect([twin, image.config].map(isStored)).toEqual([true, true]);
    await node("w1").shared.pull("kubun.local/ns/blue/twin:1", {});
    expect(node("w1").textOf("kubun.local/ns/blue/twin:1")).toBe("twin");
  });

  test("a slow push does not hold up the pushes of other namespaces", async () => {
    const { images } = node("s1");
    const stage = images.stage.bind(images);
    const gate = Promise.withResolvers<void>();
    using spy = spyOn(images, "stage").mockImplementationOnce(async (image) => {
      const staged = await stage(image);
      await gate.promise;
      return staged;
    });
    const slow = push("red", "slow", "printf slow");
    await until(() => spy.mock.calls.length > 0);
    const quick = await push("blue", "quick", "printf quick");
    gate.resolve();
    expect([quick, await slow].map(({ reference }) => node("s1").textOf(reference))).toEqual(["quick", "slow"]);
  });

  test("staged uploads, retained digests and extreme compression count toward the quota", async () => {
    expect(await upload("small", "a".repeat(60_000))).toBe("201");
    expect(await upload("small", "b".repeat(60_000))).toContain("agent image prune");
    await expect(push("small", "web", "head -c 2000000 /dev/zero")).rejects.toThrow("image quota");
    const pushNext = () => push("small", "web", "head -c 18000 /dev/urandom");
    await pushNext();
    await pushNext();
    await expect(pushNext()).rejects.toThrow("image quota");
    const [unused] = findDanglingImages(await listLoadedImages(clientOf("small"), "small"), []);
    await deleteNamespaceImage(clientOf("small"), unused!);
    await pushNext();
  });
});
