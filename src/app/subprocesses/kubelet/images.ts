/** The embedded runtime's images, which the node shares with other nodes and `agent image` manages. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { ClusterImages, type ImageCommands, imageCommands, imageProblemsOf } from "#node/images/index.ts";
import { connectToPeer, sendToSocket } from "#node/images/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import type { ImageDamage } from "#node/runtime/images/index.ts";
import {
  defineComponent,
  completedOneShot,
  type StartedComponent,
  startedComponent,
} from "../../components/component.ts";
import { agentIpcChannel } from "../agent-ipc-channel.ts";
import { connectToApi } from "../api-access.host.ts";
import { offlineCache } from "../offline-cache.ts";
import type { NodeTls } from "../protocol.ts";
import { allNodes } from "./network.ts";
import { kubeletAddressResolver } from "./reach-kubelet.ts";
import { containerRuntime } from "./runtime.ts";
import { kubeletSetup } from "./setup.ts";

export interface NodeImages {
  readonly shared: ClusterImages;
  readonly commands: ImageCommands;
  readonly findDamage: () => ImageDamage;
  useCertificates(tls: NodeTls): void;
}

/** The value is undefined for runtimes that manage their own images. */
export const sharedImages = defineComponent({
  name: "images",
  runsIn: "kubelet",
  needs: {
    cache: offlineCache,
    setup: kubeletSetup,
    agent: agentIpcChannel,
    runtime: containerRuntime,
    nodes: allNodes,
  },
  start({ world, config, cache, setup, agent, runtime: { images }, nodes }): StartedComponent<NodeImages | undefined> {
    if (images === undefined || nodes === undefined) return completedOneShot;
    let { tls } = setup;
    const shared = new ClusterImages({
      world,
      images,
      nodeName: config.nodeName,
      nodeRole: setup.role,
      client: withCache(connectToApi(setup.api.kubelet, "kubelet"), cache),
      nodes,
      connect: (peer) =>
        connectToPeer(peer, {
          clock: world.clock,
          reach: kubeletAddressResolver(agent, nodes),
          tls: { ca: tls.apiServerCa, cert: tls.client.certificate, key: tls.client.key },
        }),
    });
    const useCertificates = (next: NodeTls): void => {
      tls = next;
    };
    const commands = imageCommands(images, shared, sendToSocket);
    return startedComponent({ shared, commands, findDamage: () => images.findDamage(), useCertificates }, () =>
      shared.stop(),
    );
  },
  health(images) {
    if (images === undefined) return undefined;
    const failures = images.shared.removalFailures().slice(0, 1);
    return [
      ...imageProblemsOf(images.findDamage()),
      ...failures.map((detail): ComponentProblem => ({ code: "ComponentUnhealthy", detail })),
    ];
  },
});
