/** Nodes with real image stores and a real API server. Blobs are copied between stores directly, without sockets. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInformer, resourceReferences } from "#api/client/index.ts";
import { clusterImages, formatTime } from "#api/index.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import { registryApi } from "#features/registry/apiserver/index.ts";
import { Registry } from "#features/registry/server/entry.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { Quarantine } from "#lib/scrub/io.ts";
import { ClusterImages, imageCommands } from "#node/images/index.ts";
import { download } from "#node/runtime/images/index.ts";
import { RuntimeError } from "#node/runtime/index.ts";
import { until } from "../../support/eventually.ts";
import { createTestImageService, newScratchDirectory, tarOf } from "../../support/registry.ts";
import { establishCrd } from "../apiserver/establish.ts";
import { startServer } from "../apiserver/harness.ts";

export type ImageCluster = Awaited<ReturnType<typeof startCluster>>;

/** Waits until all running nodes list these nodes as those with a copy. */
export async function untilCopies({ nodes }: ImageCluster, expected: string): Promise<void> {
  for (const { shared } of nodes.values())
    await until(async () => (await shared.list())[0]?.nodes?.join() === expected);
}

export async function fileOf(bytes: AsyncIterable<Uint8Array>): Promise<string> {
  const path = join(newScratchDirectory(), "images.tar");
  writeFileSync(path, Buffer.concat(await Array.fromAsync(bytes)));
  return path;
}

/** Names that begin with `s` are servers. The first node has the registry. */
export async function startCluster(names: readonly string[]) {
  const world = createSystemWorld({ level: "error" });
  const api = await startServer({
    mountedApis: [
      registryApi((request, { sendAsCaller, sendAsDelegate }) =>
        registry.handle(request, sendAsCaller, sendAsDelegate),
      ),
    ],
  });
  const nodes = new Map<string, ReturnType<typeof createNode>>();
  /** Overrides what a node sends for a blob. */
  const lies = new Map<string, (blob: Blob) => Blob | undefined>();
  const asked: string[] = [];
  const node = (name: string) => nodes.get(name)!;
  const administrator = api.client;
  const nodeInformer = createInformer({ world, client: administrator, resource: resourceReferences.nodes });

  function createNode(nodeName: string, path: string) {
    const nodeRole = nodeName.startsWith("s") ? "server" : "worker";
    const groups = ["system:nodes", ...(nodeRole === "server" ? ["kubun:servers"] : [])];
    const client = api.clientAs({ username: `system:node:${nodeName}`, groups });
    const quarantinePath = `${path}.quarantine`;
    const quarantine = new Quarantine(world, quarantinePath);
    const images = createTestImageService(path, { repairs: quarantine });
    const shared = new ClusterImages({
      world,
      client,
      nodeName,
      nodeRole,
      images,
      nodes: nodeInformer,
      connect: (peer) => ({
        name: `node ${peer.nodeName}`,
        async open(digest, bytesMax) {
          asked.push(peer.nodeName);
          const failed = (detail: string) => new RuntimeError("ImagePullFailed", detail);
          const own = nodes.get(peer.nodeName)?.shared.blob(digest);
          const blob = own && lies.has(peer.nodeName) ? lies.get(peer.nodeName)!(own) : own;
          if (blob === undefined) throw failed("does not have it");
          return download(blob.stream(), { ...world, pace: { bytesMin: 1, periodMs: 60_000 }, bytesMax, failed });
        },
      }),
    });
    return {
      path,
      quarantine,
      quarantinePath,
      client,
      images,
      shared,
      /** Imports an image whose only file contains `text`, and waits until all nodes know about it. */
      async load(reference: string, text: string) {
        const tar = join(newScratchDirectory(), "root.tar");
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

  /** Without `path`, the node starts with an empty disk. */
  const start = (name: string, path = newScratchDirectory()) => nodes.set(name, createNode(name, path)).get(name)!;

  function stop(name: string): void {
    node(name).shared.stop();
    nodes.delete(name);
  }

  async function setReady(name: string, status: "True" | "Unknown", secondsAgo = 0): Promise<void> {
    const conditions = [{ type: "Ready", status, lastTransitionTime: formatTime(Date.now() - secondsAgo * 1000) }];
    const write = { type: "merge", subresource: "status" } as const;
    await administrator.patch(resourceReferences.nodes, { name }, { status: { conditions } }, write);
    await until(() => nodeInformer.get(name)?.status?.conditions?.[0]?.status === status);
  }

  /** Returns the image problems that `agent status` would show in ten minutes. */
  async function problems() {
    const state = { nodes: [...nodeInformer.list()], clusterImages: (await administrator.list(clusterImages)).items };
    return problemCatalog
      .find(state, { nowMs: Date.now() + 600_000 })
      .filter(({ object }) => object.kind === "ClusterImage");
  }

  await establishCrd(api, "clusterimages.kubun.dev");
  nodeInformer.start();
  for (const name of names) {
    const status = {
      addresses: [{ type: "InternalIP", address: "192.0.2.1" }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
      conditions: [{ type: "Ready", status: "True" }],
      nodeInfo: { architecture: start(name).images.architecture },
    };
    const labels = name.startsWith("s") ? { "node-role.kubernetes.io/control-plane": "" } : {};
    await api.call("POST", "/api/v1/nodes", { metadata: { name, labels }, status });
  }
  await until(() => names.every((name) => nodeInformer.get(name)?.metadata.annotations !== undefined));

  const [first] = names as [string];
  const registry: Registry = new Registry({
    world,
    directory: newScratchDirectory(),
    nodeName: first,
    architecture: node(first).images.architecture,
    images: imageCommands(node(first).images, node(first).shared, async () => {}),
  });

  return {
    world,
    api,
    administrator,
    nodes,
    node,
    lies,
    asked,
    start,
    stop,
    setReady,
    problems,
    async [Symbol.asyncDispose]() {
      for (const { shared } of nodes.values()) shared.stop();
      registry.stop();
      nodeInformer.stop();
      await api[Symbol.asyncDispose]();
    },
  };
}
