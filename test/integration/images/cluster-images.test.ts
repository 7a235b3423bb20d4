/** Nodes with real image stores and a real API server. Their blobs go from store to store, without sockets. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient, resourceReferences } from "#api/client/index.ts";
import { type ClusterImage, clusterImages, formatTime } from "#api/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { planStatus } from "#control/controllers/customresourcedefinition/plan.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { ClusterImages } from "#node/images/index.ts";
import { objectNameOf } from "#node/images/plan.ts";
import { download } from "#node/runtime/images/index.ts";
import { RuntimeError } from "#node/runtime/index.ts";
import { until } from "../../support/eventually.ts";
import {
  buildImage,
  createService,
  failure,
  fakeRegistry,
  scratch,
  serveImage,
  sha256,
  tarOf,
} from "../../support/registry.ts";
import { cannotRun, noRoot } from "../../support/skip.ts";
import { admin, startServer, type TestServer } from "../apiserver/harness.ts";

describe.skipIf(cannotRun(noRoot))("images of the cluster", () => {
  const world = createSystemWorld({ level: "error" });
  let api: TestServer;
  const nodes = new Map<string, ReturnType<typeof startNode>>();
  /** What a node sends instead of a blob. */
  const lies = new Map<string, (blob: Blob) => Blob | undefined>();
  const asked: string[] = [];
  const node = (name: string) => nodes.get(name)!;
  const clientOf = (user: UserInfo) =>
    createClient({ transport: (request) => api.server.handle(request, user), userAgent: "test" });

  function startNode(nodeName: string) {
    const nodeRole = nodeName.startsWith("s") ? "server" : "worker";
    const groups = ["system:nodes", ...(nodeRole === "server" ? ["kubun:servers"] : [])];
    const client = clientOf({ username: `system:node:${nodeName}`, groups });
    const path = scratch();
    const images = createService(path);
    const shared = new ClusterImages({
      world,
      client,
      nodeName,
      nodeRole,
      images,
      nodes: async () => (await clientOf(admin).list(resourceReferences.nodes)).items,
      connect: (peer) => ({
        name: `node ${peer.nodeName}`,
        async open(digest, bytesMax) {
          asked.push(peer.nodeName);
          const failed = (detail: string) => new RuntimeError("ImagePullFailed", detail);
          const own = node(peer.nodeName).shared.blob(digest);
          const blob = own && lies.has(peer.nodeName) ? lies.get(peer.nodeName)!(own) : own;
          if (blob === undefined) throw failed("does not have it");
          return download(blob.stream(), { ...world, pace: { bytesMin: 1, periodMs: 60_000 }, bytesMax, failed });
        },
      }),
    });
    return {
      client,
      images,
      shared,
      /** Imports an image whose only file has this text, and waits until all nodes know. */
      async load(reference: string, text: string) {
        const tar = join(scratch(), "root.tar");
        writeFileSync(tar, tarOf(`printf ${text} > file`));
        const loaded = await shared.publishing((hooks) => images.import(tar, { reference, ...hooks }));
        if (loaded.warnings.length > 0) return loaded;
        for (const { shared: other } of nodes.values())
          await until(async () => (await other.stateOf(reference)) !== "other");
        return loaded;
      },
      textOf(reference: string): string | undefined {
        const [layer] = images.find(reference)?.layers ?? [];
        return layer === undefined ? undefined : readFileSync(join(path, "layers", String(layer), "file"), "utf8");
      },
    };
  }

  beforeAll(async () => {
    api = await startServer();
    // The controller of definitions does not run here.
    const definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/clusterimages.kubun.dev";
    const { body } = await api.call("GET", definition);
    await api.call("PUT", `${definition}/status`, { ...body, status: planStatus(body, [], formatTime(Date.now())) });
    for (const name of ["s1", "s2", "w1", "w2"]) {
      const status = {
        addresses: [{ type: "InternalIP", address: "192.0.2.1" }],
        daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
        conditions: [{ type: "Ready", status: "True" }],
      };
      await api.call("POST", "/api/v1/nodes", { metadata: { name }, status });
      nodes.set(name, startNode(name));
    }
  });

  afterAll(async () => {
    for (const { shared } of nodes.values()) shared.stop();
    await api[Symbol.asyncDispose]();
  });

  test("a name is copied when it is needed, follows the last load, and ends where it was loaded", async () => {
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

  test("a peer that lies or is gone leads to the next one, and the reasons are told", async () => {
    await node("s1").load("app:1", "good");
    await node("s2").shared.pull("app:1", {});
    lies.set("s1", (blob) => (blob.size > 5000 ? new Blob([new Uint8Array(blob.size)]) : blob));
    lies.set("s2", (blob) => (blob.size > 5000 ? new Blob([new Uint8Array(blob.size + 1)]) : blob));
    const { message } = await failure(node("w1").shared.pull("app:1", {}));
    for (const reason of ["s1: content digest mismatch", "s2: the answer is longer", "w2: does not have it"]) {
      expect(message).toContain(`node ${reason}`);
    }
    lies.delete("s2");
    await node("w1").shared.pull("app:1", {});
    expect(node("w1").textOf("app:1")).toBe("good");
    lies.set("s1", () => undefined).set("s2", () => undefined);
    await node("w2").shared.pull("app:1", {});
    expect([node("w2").textOf("app:1"), asked.at(-1)]).toEqual(["good", "w1"]);
    lies.clear();
  });

  test("a worker shares only free names below kubun.local", async () => {
    expect((await node("w1").load("nginx:1", "evil")).warnings).toEqual([
      expect.stringMatching(/nginx:1 is only on this node: .*only share images below kubun.local/),
    ]);
    expect(await node("s1").shared.stateOf("nginx:1")).toBe("other");

    await node("w1").load("kubun.local/tool:1", "first");
    await node("s1").shared.pull("kubun.local/tool:1", {});
    expect((await node("w2").load("kubun.local/tool:1", "second")).warnings[0]).toContain('belongs to node "w1"');
    expect(["s1", "w2"].map((name) => node(name).textOf("kubun.local/tool:1"))).toEqual(["first", "second"]);

    await node("s2").load("kubun.local/tool:1", "third");
    await until(() => [...nodes.values()].every((each) => each.textOf("kubun.local/tool:1") === "third"));
    expect((await node("w1").load("kubun.local/tool:1", "back")).warnings[0]).toContain("stays the image from node s2");
  });

  test("a stolen worker cannot forge or delete entries", async () => {
    await node("s1").load("kubun.local/base:1", "base");
    const { client, images } = node("w1");
    const name = objectNameOf("kubun.local/base:1", images.architecture);
    const entry = await client.get(clusterImages, { name });
    const forged = (change: Partial<ClusterImage["spec"]>): ClusterImage => ({
      metadata: { name: objectNameOf("docker.io/library/redis:1", images.architecture) },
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
    // The name of the object alone means nothing.
    await client.create(clusterImages, forged({}));
    await node("s1").load("later:1", "later");
    expect(await node("s2").shared.stateOf("redis:1")).toBe("other");
  });

  test("an image from a registry is not given to others, and its layers cannot be named", async () => {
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
    expect((await failure(node("w2").images.copy(image, { sources, isOwn: false }))).message).toContain("mismatch");
    expect(node("w2").textOf(image.reference)).toBeUndefined();
  });
});
