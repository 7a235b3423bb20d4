/** A loaded image must survive the loss of a node, and must never be removed as a side effect. */
import { describe, expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { resourceReferences } from "#api/client/index.ts";
import { clusterImageNameOf, clusterImages } from "#api/index.ts";
import { imageCommands } from "#node/images/index.ts";
import { ImageGcManager, type ImageGcManagerOptions } from "#node/kubelet/eviction/image-gc-manager.ts";
import { mustRun } from "#scripts/run.ts";
import { until } from "../../support/eventually.ts";
import {
  buildImage,
  expectImageError,
  fakeRegistry,
  newScratchDirectory,
  serveImage,
  sha256,
  tarOf,
} from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { fileOf, type ImageCluster, startCluster, untilCopies } from "./cluster.ts";

/** Frees disk space as eviction does under disk pressure. `onListed` runs before the first removal. */
function freeDisk(cluster: ImageCluster, name: string, onListed?: () => Promise<unknown>): Promise<void> {
  const { images, shared } = cluster.node(name);
  const options: Partial<ImageGcManagerOptions> = {
    world: cluster.world,
    runtime: { images, listContainers: async () => [] } as never,
    pods: () => [],
    isNeeded: (image) => shared.isNeeded(image).finally(onListed),
    onRemoved: () => undefined,
  };
  return new ImageGcManager(options as ImageGcManagerOptions).removeUnused();
}

describe.skipIf(cannotRun(noRoot))("replicas of a loaded image", () => {
  test("are created immediately, and recreated after a disk wipe, node failure or node deletion", async () => {
    await using cluster = await startCluster(["s1", "s2", "s3", "w1"]);
    await cluster.setReady("s3", "Unknown");
    await cluster.node("s1").load("web:1", "one");
    await untilCopies(cluster, "s1,s2");
    expect(await cluster.problems()).toEqual([]);

    cluster.stop("s1");
    const wiped = cluster.start("s1");
    await until(async () => (await wiped.images.status("web:1"))?.pinned === true);

    cluster.stop("s1");
    await cluster.setReady("s1", "Unknown", 180);
    await until(() => cluster.node("w1").textOf("web:1") === "one");

    await cluster.setReady("s3", "True");
    await until(() => cluster.node("s3").textOf("web:1") === "one");
    for (const name of ["s1", "s2"]) await cluster.administrator.delete(resourceReferences.nodes, { name });
    cluster.stop("s2");
    cluster.stop("w1");
    const last = cluster.start("w1");
    await until(() => last.textOf("web:1") === "one");
    await untilCopies(cluster, "s3,w1");
    expect(await cluster.problems()).toEqual([]);
  });

  test("that are missing are reported with their causes, and the remedies work", async () => {
    await using cluster = await startCluster(["s1", "w1"]);
    const untilProblem = (code: string | undefined, cause = "") =>
      until(async () => {
        const [problem] = await cluster.problems();
        return problem?.code === code && (problem?.detail ?? "").includes(cause);
      });
    cluster.lies.set("s1", () => undefined);
    await cluster.node("s1").load("web:1", "one");
    await untilProblem("ImageNotCopied", "The node w1 cannot copy it: node s1: does not have it");
    const file = await fileOf(cluster.node("s1").shared.archive());

    await cluster.setReady("s1", "Unknown");
    await untilProblem("ImageUnavailable", "not ready: s1");
    cluster.stop("s1");
    const { shared, images } = cluster.start("s1");
    await cluster.setReady("s1", "True");
    await untilProblem("ImageUnavailable", "No node has its files");

    cluster.lies.clear();
    await shared.publishing((hooks) => images.load(file, hooks));
    await untilProblem(undefined);
    expect(cluster.node("w1").textOf("web:1")).toBe("one");
  });

  test("are kept under disk pressure, unless two other nodes confirm that they have copies", async () => {
    await using cluster = await startCluster(["s1", "s2", "w1"]);
    const { node } = cluster;
    await node("s1").load("web:1", "one");
    const texts = () => ["s1", "s2", "w1"].map((name) => node(name).textOf("web:1"));
    await node("w1").shared.pull("web:1", {});
    await untilCopies(cluster, "s1,s2,w1");

    // s2's Node still reports that it is ready and has the image.
    cluster.lies.set("s2", () => undefined);
    await Promise.all(["s1", "s2", "w1"].map((name) => freeDisk(cluster, name)));
    expect(texts()).toEqual(["one", "one", "one"]);
    cluster.lies.clear();
    await Promise.all(["s1", "s2", "w1"].map((name) => freeDisk(cluster, name)));
    expect(texts()).toEqual(["one", "one", undefined]);

    const refusal = node("s2").shared.remove("web:1");
    await expect(refusal).rejects.toThrow(/too few other nodes.*agent delete clusterimage docker-io-library-web-1/);
    const [entry] = (await cluster.administrator.list(clusterImages)).items;
    await cluster.administrator.delete(clusterImages, { name: entry!.metadata.name });
    await until(() =>
      node("s2")
        .images.tags()
        .keys()
        .every((name) => name.includes("@")),
    );
    expect(node("s1").textOf("web:1")).toBe("one");
  });

  test("are kept if the image is loaded during garbage collection", async () => {
    await using cluster = await startCluster(["s1", "s2", "w1"]);
    const { shared, images, textOf } = cluster.node("w1");
    await cluster.node("s1").load("web:1", "one");
    await shared.pull("web:1", {});
    await untilCopies(cluster, "s1,s2,w1");
    const file = await fileOf(shared.archive());
    await freeDisk(cluster, "w1", () => images.load(file));
    expect(textOf("web:1")).toBe("one");
  });

  test("are renamed and kept if the store has lost the image", async () => {
    await using cluster = await startCluster(["s1", "w1"]);
    await cluster.node("s1").load("example.com:5000/web:1", "one");
    await untilCopies(cluster, "s1,w1");
    const { path } = cluster.node("w1");
    cluster.stop("w1");
    await cluster.node("s1").shared.remove("example.com:5000/web:1");
    const { images, textOf } = cluster.start("w1", path);
    await until(() => !images.tags().has("example.com:5000/web:1"));
    expect(textOf("kubun.local/unclaimed/example-com-5000/web:1")).toBe("one");
  });

  test("are rebuilt from their files if a power cut lost the record", async () => {
    await using cluster = await startCluster(["s1"]);
    const { path, load } = cluster.node("s1");
    await load("web:1", "one");
    cluster.stop("s1");
    for (const name of readdirSync(join(path, "records"))) writeFileSync(join(path, "records", name), "");
    writeFileSync(join(path, "blobs", "0".repeat(64)), "a leftover");
    const { textOf } = cluster.start("s1", path);
    await until(() => textOf("web:1") === "one" && readdirSync(join(path, "blobs")).length === 3);
  });

  test("are not created if they would fill the disk", async () => {
    await using cluster = await startCluster(["s1"]);
    const manifest = JSON.stringify({ config: { digest: sha256("c") }, layers: [{ digest: sha256("l"), size: 1e15 }] });
    const sources = [{ name: "peer", open: async () => new Blob([manifest]).stream() }];
    const image = { reference: "kubun.local/huge:1", id: sha256("c"), digest: sha256(manifest) };
    const copy = cluster.node("s1").images.copy(image, { sources, isOwn: false });
    await expect(copy).rejects.toThrow("too little free space");
  });
});

describe.skipIf(cannotRun(noRoot))("a loaded image", () => {
  test("is never replaced by a registry image", async () => {
    await using cluster = await startCluster(["w1"]);
    const { images, shared, load, textOf } = cluster.node("w1");
    using registry = fakeRegistry(serveImage(buildImage([tarOf("printf pulled > file")])).content);
    const name = `${registry.host}/x:1`;
    const { result: id } = await load(name, "loaded");
    expect([await shared.pull(name, {}), textOf(name)]).toEqual([id, "loaded"]);
    await expect(imageCommands(images, shared, async () => undefined).pull(name)).rejects.toThrow("remove it first");
  });

  test("is not garbage-collected even if a registry has the same image", async () => {
    await using cluster = await startCluster(["w1"]);
    const { images, textOf } = cluster.node("w1");
    const built = buildImage([tarOf("printf both > file")]);
    using registry = fakeRegistry(serveImage(built).content);
    const directory = newScratchDirectory();
    writeFileSync(join(directory, "config"), built.config);
    writeFileSync(join(directory, "layer"), built.layers[0]!.tar);
    writeFileSync(join(directory, "manifest.json"), '[{"Config":"config","RepoTags":["mine:1"],"Layers":["layer"]}]');
    writeFileSync(`${directory}.tar`, tarOf(`cp ${directory}/* .`));
    await images.load(`${directory}.tar`);
    await images.pull(`${registry.host}/x:1`, {});
    await freeDisk(cluster, "w1");
    expect(textOf("mine:1")).toBe("both");
    await images.remove("mine:1");
    await freeDisk(cluster, "w1");
    expect(await images.list()).toEqual([]);
  });

  test("is kept if another load under its name fails", async () => {
    await using cluster = await startCluster(["s1"]);
    const { images, shared, load, textOf } = cluster.node("s1");
    await load("web:1", "one");
    const broken = join(newScratchDirectory(), "broken.tar");
    writeFileSync(broken, "x".repeat(2048));
    await expectImageError(images.import(broken, { reference: "web:1" }));
    await fileOf(shared.archive());
    expect(textOf("web:1")).toBe("one");
  });

  test("is backed up and restored although a worker has published images that are unusable", async () => {
    await using cluster = await startCluster(["s1"]);
    const { shared, images, load, textOf } = cluster.node("s1");
    await load("web:1", "one");
    const { spec } = (await cluster.administrator.list(clusterImages)).items[0]!;
    const forged = [
      { ...spec, reference: "kubun.local/A:1" },
      { ...spec, reference: "kubun.local/absent:1", digest: sha256("absent") },
    ];
    for (const each of forged) {
      const metadata = { name: clusterImageNameOf(each.reference, spec.architecture) };
      await cluster.administrator.create(clusterImages, {
        metadata,
        spec: { ...each, nodeName: "w1", nodeRole: "worker" },
      });
    }
    await until(async () => (await shared.stateOf("kubun.local/absent:1")) !== "other");
    const references = [...forged, spec].map(({ reference }) => reference);
    await expect(fileOf(shared.archive(references))).rejects.toThrow();

    let file = "";
    const commands = imageCommands(images, shared, async (_socket, bytes) => {
      file = await fileOf(bytes);
    });
    const skipped = await commands.saveUsable(references, "");
    expect(skipped.map(({ reference }) => reference)).toEqual(references.slice(0, 2));
    // Some corruption is detected only when an image is loaded.
    const unpacked = newScratchDirectory();
    await mustRun(["tar", "-xf", file, "-C", unpacked]);
    const index = await Bun.file(join(unpacked, "index.json")).json();
    const broken = { ...index.manifests[0], annotations: { "io.containerd.image.name": "kubun.local/B:1" } };
    writeFileSync(join(unpacked, "index.json"), JSON.stringify({ ...index, manifests: [broken, ...index.manifests] }));
    await mustRun(["tar", "-cf", file, "-C", unpacked, ...readdirSync(unpacked)]);
    await shared.remove("web:1");
    expect(await commands.loadUsable(file)).toMatchObject({
      result: [spec.reference],
      skipped: [{ reference: "kubun.local/B:1" }],
    });
    expect(textOf("web:1")).toBe("one");
  });

  test("is saved on a node that lacks it, as an OCI layout that loads with the same digest", async () => {
    await using cluster = await startCluster(["s1", "s2", "w1"]);
    await cluster.node("s1").load("web:1", "one");
    await cluster.node("s1").load("app:1", "two");
    const specs = async () => (await cluster.administrator.list(clusterImages)).items.map(({ spec }) => spec);
    const before = await specs();
    const { shared, path } = cluster.node("w1");
    const file = await fileOf(shared.archive(["web:1", "app:1"]));
    expect([shared.loaded(), readdirSync(join(path, "blobs"))]).toEqual([[], []]);
    await expect(fileOf(shared.archive(["no:1"]))).rejects.toThrow('no image "no:1"');

    // Without Docker's manifest file, the archive is read as an OCI layout.
    const layout = `${file}.oci`;
    writeFileSync(layout, tarOf(`tar -xf ${file}; rm manifest.json`));
    const origin = cluster.node("s1");
    for (const archive of [file, layout]) {
      for (const name of ["web:1", "app:1"]) await origin.shared.remove(name);
      await origin.shared.publishing((hooks) => origin.images.load(archive, hooks));
      expect([await specs(), origin.textOf("app:1")]).toEqual([before, "two"]);
    }

    for (const name of ["s2", "w1"]) cluster.stop(name);
    const damaged = join(origin.path, "blobs", before[0]!.id.slice("sha256:".length));
    writeFileSync(damaged, "rot");
    await expect(fileOf(origin.shared.archive())).rejects.toThrow("missing or damaged");
  });
});
