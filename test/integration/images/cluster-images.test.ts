/** Tests how each node resolves image names, and what nodes may do to each other. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type ClusterImage, clusterImageNameOf, clusterImages, type Draft } from "#api/index.ts";
import { until } from "../../support/eventually.ts";
import { buildImage, expectImageError, fakeRegistry, serveImage, sha256, tarOf } from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { type ImageCluster, startCluster } from "./cluster.ts";

describe.skipIf(cannotRun(noRoot))("cluster images", () => {
  let cluster: ImageCluster;
  let nodes: ImageCluster["nodes"];
  let lies: ImageCluster["lies"];
  const node = (name: string) => cluster.node(name);
  beforeAll(async () => {
    cluster = await startCluster(["s1", "s2", "w1", "w2"]);
    ({ nodes, lies } = cluster);
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  test("an image is copied on demand, tracks the latest load, and is removed everywhere with its source", async () => {
    const { result: id, warnings } = await node("s1").load("web:1", "one");
    expect([warnings, await node("w1").shared.stateOf("web:1")]).toEqual([[], "missing"]);
    expect(await node("w1").shared.pull("web:1", {})).toBe(id);
    const pinned = async (name: string) => (await node(name).images.status("web:1"))?.pinned;
    expect([node("w1").textOf("web:1"), await pinned("s1"), await pinned("w1")]).toEqual(["one", true, false]);

    await node("s2").load("web:1", "two");
    await until(() => ["s1", "w1"].every((name) => node(name).textOf("web:1") === "two"));
    expect(node("w2").textOf("web:1")).toBeUndefined();

    await node("s2").shared.remove("web:1");
    await until(() => [...nodes.values()].every((each) => each.textOf("web:1") === undefined));
    expect(await node("w1").shared.stateOf("web:1")).toBe("other");
  });

  test("a copy falls back to the next peer if a peer is down or sends wrong data, and reports the reasons", async () => {
    await node("s1").load("app:1", "good");
    await node("s2").shared.pull("app:1", {});
    lies.set("s1", (blob) => (blob.size > 5000 ? new Blob([new Uint8Array(blob.size)]) : blob));
    lies.set("s2", (blob) => (blob.size > 5000 ? new Blob([new Uint8Array(blob.size + 1)]) : blob));
    const { message } = await expectImageError(node("w1").shared.pull("app:1", {}));
    for (const reason of ["s1: content digest mismatch", "s2: the response is longer", "w2: does not have it"]) {
      expect(message).toContain(`node ${reason}`);
    }
    lies.delete("s2");
    await node("w1").shared.pull("app:1", {});
    expect(node("w1").textOf("app:1")).toBe("good");
    lies.set("s1", () => undefined).set("s2", () => undefined);
    await node("w2").shared.pull("app:1", {});
    expect([node("w2").textOf("app:1"), cluster.asked.at(-1)]).toEqual(["good", "w1"]);
    lies.clear();
  });

  test("a worker can share only unclaimed image names under kubun.local", async () => {
    expect((await node("w1").load("nginx:1", "evil")).warnings).toEqual([
      expect.stringMatching(/nginx:1 is only on this node: .*only share images below kubun.local/),
    ]);
    expect(await node("s1").shared.stateOf("nginx:1")).toBe("other");

    await node("w1").load("kubun.local/tool:1", "first");
    await node("s1").shared.pull("kubun.local/tool:1", {});
    await until(() => node("w2").textOf("kubun.local/tool:1") === "first");
    expect((await node("w2").load("kubun.local/tool:1", "second")).warnings[0]).toContain('belongs to node "w1"');
    expect(["s1", "w2"].map((name) => node(name).textOf("kubun.local/tool:1"))).toEqual(["first", "second"]);

    await node("s2").load("kubun.local/tool:1", "third");
    await until(() => [...nodes.values()].every((each) => each.textOf("kubun.local/tool:1") === "third"));
    expect(await node("w1").load("kubun.local/tool:1", "back")).toMatchObject({
      warnings: [expect.stringContaining("still refers to the image from node s2")],
      hasFailed: true,
    });
  });

  test("a stolen worker cannot forge or delete ClusterImages", async () => {
    await node("s1").load("kubun.local/base:1", "base");
    const { client, images } = node("w1");
    const name = clusterImageNameOf("kubun.local/base:1", images.architecture);
    const entry = await client.get(clusterImages, { name });
    const forged = (change: Partial<Draft<ClusterImage>["spec"]>): Draft<ClusterImage> => ({
      metadata: { name: clusterImageNameOf("docker.io/library/redis:1", images.architecture) },
      spec: { ...entry.spec, nodeName: "w1", nodeRole: "worker", ...change },
    });
    for (const attack of [
      () => client.delete(clusterImages, { name }),
      () => client.update(clusterImages, { ...entry, spec: forged({}).spec }),
      () => client.create(clusterImages, forged({ reference: "docker.io/library/redis:1" })),
      () => client.create(clusterImages, forged({ nodeRole: "server" })),
      () => client.create(clusterImages, forged({ nodeName: "s1" })),
    ]) {
      await expect(attack()).rejects.toThrow("is forbidden");
    }
    // The object's name by itself grants nothing.
    await client.create(clusterImages, forged({ reference: "kubun.local/free:1" }));
    await node("s1").load("later:1", "later");
    expect(await node("s2").shared.stateOf("redis:1")).toBe("other");
  });

  test("a pulled image is not shared with peers, and a forged manifest cannot reference its layers", async () => {
    const secret = buildImage([tarOf("printf secret > file")]);
    const { content, manifest } = serveImage(secret);
    using registry = fakeRegistry(content);
    await node("w2").shared.pull(`${registry.host}/x:1`, { auth: { username: "u", password: "p" } });
    const { tar, compressed } = secret.layers[0]!;
    for (const each of [manifest, secret.config, tar, compressed])
      expect(node("w2").shared.blob(sha256(each))).toBeUndefined();

    const other = tarOf("touch other");
    const sized = (bytes: string | Uint8Array) => ({ digest: sha256(bytes), size: bytes.length });
    const forged = JSON.stringify({ config: sized(secret.config), layers: [sized(other)] });
    const blobs = new Map([forged, secret.config, other].map((each) => [sha256(each), new Blob([each])]));
    const sources = [{ name: "thief", open: async (digest: string) => blobs.get(digest)!.stream() }];
    const image = { reference: "kubun.local/thief:1", id: sha256(secret.config), digest: sha256(forged) };
    expect((await expectImageError(node("w2").images.copy(image, { sources, isOwn: false }))).message).toContain(
      "mismatch",
    );
    expect(node("w2").textOf(image.reference)).toBeUndefined();
  });
});
