/** The images of the embedded runtime: shared with the other nodes, and managed by `agent image`. */
import type { Informer } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { KeyPair } from "#lib/pki/index.ts";
import { connectToPeer } from "#node/images/io.ts";
import { ClusterImages } from "#node/images/index.ts";
import type { KubeletTls } from "#node/kubelet/io.ts";
import type { EmbeddedImages } from "#node/runtime/io.ts";
import type { ImportOptions } from "#node/runtime/images/index.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { type ApiAccess, connectToApi } from "../processes/api-access.ts";
import type { NodeRuntime } from "./runtime.ts";

export interface NodeTls extends KubeletTls {
  /** With this certificate the node asks other kubelets for images. */
  readonly client: KeyPair;
}

export interface NodeImagesOptions {
  readonly world: World;
  readonly config: NodeConfig;
  readonly role: "server" | "worker";
  readonly runtime: NodeRuntime;
  readonly api: { readonly kubelet: ApiAccess };
  readonly nodes: Informer<Node>;
  readonly tls: NodeTls;
}

export interface NodeImages {
  readonly shared: ClusterImages;
  readonly commands: ImageCommands;
  useCertificates(tls: NodeTls): void;
}

/** Undefined for runtimes that keep their images themselves. */
export function startImages(options: NodeImagesOptions): NodeImages | undefined {
  const { world, config, role, runtime, api, nodes } = options;
  const { images } = runtime;
  if (images === undefined) return undefined;
  let { tls } = options;
  const shared = new ClusterImages({
    world,
    images,
    nodeName: config.nodeName,
    nodeRole: role,
    client: connectToApi(api.kubelet, "kubelet"),
    nodes: () => nodes.synced.then(() => [...nodes.list()]),
    connect: (peer) =>
      connectToPeer(world.clock, peer, { ca: tls.apiServerCa, cert: tls.client.certificate, key: tls.client.key }),
  });
  return { shared, commands: commandsOf(images, shared), useCertificates: (next) => void (tls = next) };
}

const commandsOf = (images: EmbeddedImages, shared: ClusterImages) => ({
  list: () => images.list(),
  pull: (reference: string) => shared.pull(reference, {}),
  remove: (reference: string) => shared.remove(reference),
  load: (path: string) => shared.publishing((hooks) => images.load(path, hooks)),
  import: (path: string, options: ImportOptions) =>
    shared.publishing((hooks) => images.import(path, { ...options, ...hooks })),
  buildSelf: () => shared.publishing((hooks) => images.buildSelf(hooks)),
});

/** The process of the agent calls them in the process of the kubelet. */
export type ImageCommands = ReturnType<typeof commandsOf>;

export interface ImageCall {
  readonly method: keyof ImageCommands;
  readonly parameters: readonly unknown[];
}
