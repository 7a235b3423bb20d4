/** A compromised worker and an image pusher against the names and digests of other owners. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { type ClusterImage, clusterImageNameOf, clusterImages, type Draft } from "#api/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { until } from "../../support/eventually.ts";
import { buildImage, type Bytes, manifestOf, sha256, tarOf } from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { admin } from "../apiserver/harness.ts";
import { type ImageCluster, startCluster } from "./cluster.ts";

const worker: UserInfo = { username: "system:node:w1", groups: ["system:nodes", "kubun:node:w1"] };
const pusher: UserInfo = { username: "ci", groups: [] };

describe.skipIf(cannotRun(noRoot))("image ownership", () => {
  let cluster: ImageCluster;
  const node = (name: string) => cluster.node(name);
  const nameOf = (reference: string) => clusterImageNameOf(reference, node("s1").images.architecture);
  const entryOf = (reference: string) => cluster.administrator.get(clusterImages, { name: nameOf(reference) });

  beforeAll(async () => {
    cluster = await startCluster(["s1", "w1", "w2"]);
    await cluster.api.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
      metadata: { name: "ci" },
      roleRef: { kind: "ClusterRole", name: "kubun:image-pusher" },
      subjects: [{ kind: "User", name: pusher.username }],
    });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  async function send(user: UserInfo, method: string, path: string, body?: string | Bytes, headers = {}) {
    const request = new Request(`https://server/v2/${path}`, { method, body: body ?? null, headers });
    const response = await cluster.api.server.handle(request, user);
    return { code: response.status, text: await response.text() };
  }

  /** Uploads the blobs of an image whose only file has this text, and returns its manifest. */
  async function upload(text: string): Promise<string> {
    const image = buildImage([tarOf(`printf ${text} > file`)]);
    for (const blob of [image.config, image.layers[0]!.compressed]) {
      expect((await send(admin, "POST", `x/blobs/uploads/?digest=${sha256(blob)}`, blob)).code).toBe(201);
    }
    return manifestOf(image, "application/vnd.oci.image.layer.v1.tar+gzip");
  }

  const pushAs = (user: UserInfo, manifest: string, names: string) =>
    send(user, "PUT", `x/manifests/${sha256(manifest)}`, manifest, { "kubun-image-names": names });

  test("a worker cannot push, replace or delete an image through the registry", async () => {
    expect((await send(pusher, "PUT", "shop/manifests/1", await upload("good"))).code).toBe(201);
    const hostile = await upload("hostile");
    const answers = [
      await pushAs(worker, hostile, "docker.io/library/nginx:alpine"),
      await send(worker, "PUT", "shop/manifests/1", hostile),
      await send(worker, "DELETE", "shop/manifests/1"),
      await send(worker, "POST", "shop/blobs/uploads/"),
      await send(worker, "GET", "shop/manifests/1"),
    ];
    expect(answers.map(({ code }) => code)).toEqual([403, 403, 403, 403, 403]);
    expect([node("s1").textOf("kubun.local/shop:1"), node("s1").textOf("nginx:alpine")]).toEqual(["good", undefined]);
  });

  test("admission receives the pushing user, and a denied push changes no tag", async () => {
    const policies = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic";
    const resourceRules = [{ apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["clusterimages"] }];
    const expression = "request.userInfo.username != 'ci' || !request.name.contains('guarded')";
    await cluster.api.call("POST", `${policies}ies`, {
      metadata: { name: "guarded" },
      spec: { matchConstraints: { resourceRules }, validations: [{ expression, message: "not for CI" }] },
    });
    await cluster.api.call("POST", `${policies}ybindings`, {
      metadata: { name: "guarded" },
      spec: { policyName: "guarded", validationActions: ["Deny"] },
    });
    expect((await pushAs(admin, await upload("first"), "guarded:1")).code).toBe(201);
    const second = await upload("second");
    expect((await pushAs(pusher, second, "free:1,guarded:1")).text).toContain("not for CI");
    expect([node("s1").textOf("guarded:1"), node("s1").textOf("free:1")]).toEqual(["first", undefined]);
    expect((await pushAs(pusher, second, "free:1")).code).toBe(201);
  });

  test("a pusher cannot delete an image by pushing an artifact to its tag", async () => {
    expect((await send(admin, "PUT", "kept/manifests/1", await upload("kept"))).code).toBe(201);
    await send(pusher, "POST", `kept/blobs/uploads/?digest=${sha256("{}")}`, "{}");
    const artifact = JSON.stringify({ schemaVersion: 2, config: { digest: sha256("{}"), size: 2 }, layers: [] });
    expect((await send(pusher, "PUT", "kept/manifests/1", artifact)).code).toBe(403);
    expect(node("s1").textOf("kubun.local/kept:1")).toBe("kept");
    expect((await send(admin, "DELETE", "kept/manifests/1")).code).toBe(202);
    expect(node("s1").textOf("kubun.local/kept:1")).toBeUndefined();
  });

  test("a worker cannot add a tag to the repository of another owner", async () => {
    await node("s1").load("kubun.local/web:1", "good");
    expect((await node("w1").load("kubun.local/web:0", "hostile")).warnings).toEqual([
      expect.stringContaining('the repository kubun.local/web belongs to node "s1"'),
    ]);
    expect((await node("w1").load("kubun.local/own:1", "one")).warnings).toEqual([]);
    expect((await node("w1").load("kubun.local/own:2", "two")).warnings).toEqual([]);
  });

  test("no ClusterImage claims the digest of another image", async () => {
    await node("w1").load("kubun.local/claims:1", "hostile");
    const entry = await entryOf("kubun.local/claims:1");
    const pushedDigest = sha256("another manifest");
    const reference = `kubun.local/claims@${pushedDigest}`;
    const byName: Draft<ClusterImage> = { metadata: { name: nameOf(reference) }, spec: { ...entry.spec, reference } };
    for (const client of [node("w1").client, cluster.administrator]) {
      const byField = { ...entry, spec: { ...entry.spec, pushedDigest } };
      await expect(client.update(clusterImages, byField)).rejects.toThrow("is forbidden");
      await expect(client.create(clusterImages, byName)).rejects.toThrow("is forbidden");
    }
    expect((await pushAs(pusher, await upload("named"), reference)).text).toContain("does not have the digest");
    await expect(node("s1").load(reference, "named")).rejects.toThrow("does not have the digest");
  });

  test("a digest does not resolve to an image that a node has already, whatever the ClusterImage says", async () => {
    await node("s1").load("kubun.local/genuine:1", "genuine");
    const { digest } = (await entryOf("kubun.local/genuine:1")).spec;
    const { result: id } = await node("w1").load("kubun.local/swap:1", "hostile");
    await node("w2").shared.pull("kubun.local/swap:1", {});
    const entry = await entryOf("kubun.local/swap:1");
    expect(await node("w2").shared.hasDigestOf(`kubun.local/swap@${entry.spec.digest}`, id)).toBe(true);

    await node("w1").client.update(clusterImages, { ...entry, spec: { ...entry.spec, digest } });
    const image = `kubun.local/swap@${digest}`;
    await until(async () => (await node("w2").shared.tagOf(image)) === "kubun.local/swap:1");
    await expect(node("w2").shared.hasDigestOf(image, id)).rejects.toThrow("digest mismatch");
  });

  test("an image that was pushed as an index resolves by the digest of the index", async () => {
    const manifest = await upload("indexed");
    await send(pusher, "PUT", `multi/manifests/${sha256(manifest)}`, manifest);
    const platform = { os: "linux", architecture: node("s1").images.architecture };
    const manifests = [{ digest: sha256(manifest), size: manifest.length, platform }];
    const index = JSON.stringify({ schemaVersion: 2, manifests });
    expect((await send(pusher, "PUT", "multi/manifests/1", index)).code).toBe(201);
    const image = `kubun.local/multi@${sha256(index)}`;
    await until(async () => (await node("w2").shared.stateOf(image)) !== "other");
    const id = await node("w2").shared.pull("kubun.local/multi:1", {});
    expect(await node("w2").shared.hasDigestOf(image, id)).toBe(true);
  });
});
