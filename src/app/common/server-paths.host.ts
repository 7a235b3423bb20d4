/**
 * Publishes the paths measured by the reverse tunnels on the Node, and reports blocked ports that keep this node from
 * taking part in Raft.
 */
import { resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import {
  isRemoteNode,
  remoteLabel,
  type ServerPath,
  serverPathsAnnotation,
  serverNetworkPathsOf,
} from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { equalJson, errorMessage, joinHostPort, repeat } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { hasKubelet } from "../config/features.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { nodeClient, nodeIdentity } from "./node.ts";
import { type ReverseTunnels, reverseTunnels } from "./reverse-tunnels.host.ts";

const roundMs = 1_000;
const retryMs = 5_000;
/** Resync interval. Another client may have changed the Node, so it is reread even if nothing changed locally. */
const rereadMs = 5 * 60_000;

export const serverPaths = defineHostComponent({
  name: "server-paths",
  runsIn: "agent",
  isEnabled: hasKubelet,
  needs: { identity: nodeIdentity, tunnels: reverseTunnels, client: nodeClient },
  onError: "restart",
  start({ world, config, identity, tunnels, client }) {
    const name = { name: config.nodeName };
    let written = { text: "", dueMs: 0 };
    let refusal: string | undefined;
    const write = async (): Promise<void> => {
      const measured = Array.from(tunnels.clients, ([server, { path }]) => ({ server, path }));
      const text = JSON.stringify(measured);
      const nowMs = world.clock.monotonicMs();
      if (text === written.text && nowMs < written.dueMs) return;
      written = { text, dueMs: nowMs + retryMs };
      const metadata = planMetadata(await client.get(resourceReferences.nodes, name), measured, config);
      if (metadata) await client.patch(resourceReferences.nodes, name, { metadata }, { type: "merge" });
      written = { text, dueMs: nowMs + rereadMs };
      refusal = undefined;
    };
    const cancel = repeat(world.clock, roundMs, () =>
      write().catch((error: unknown) => {
        // An unreachable API is reported elsewhere.
        if (isReason(error, "Forbidden", "Invalid", "BadRequest")) refusal = errorMessage(error);
        world.log.debug("failed to publish server paths", { error });
      }),
    );
    const problems = (): readonly ComponentProblem[] => [
      ...(refusal === undefined
        ? []
        : [{ code: "NodeUpdateFailed", detail: `other sites cannot find this node: ${refusal}` } as const]),
      ...(identity.cluster.role === "server" ? problemsOfServer(tunnels) : problemsOfWorker(tunnels, config)),
    ];
    return startedComponent(problems, cancel);
  },
  health: (problems) => problems(),
});

/**
 * Returns a merge patch, or undefined if the Node is up to date. A path describes how this node reaches a server. The
 * pod network needs that path even while the server's agent is down. A stale path is therefore kept until it is
 * measured again, but its `canPeer` flag is cleared.
 */
function planMetadata(
  node: Node,
  measured: readonly { readonly server: string; readonly path: ServerPath | undefined }[],
  config: NodeConfig,
): object | undefined {
  const present = serverNetworkPathsOf(node);
  const paths = measured
    .flatMap(({ server, path }) => {
      const former = present.find((each) => each.server === server);
      return path ?? (former ? { ...former, canPeer: false } : []);
    })
    .sort((left, right) => (left.server < right.server ? -1 : 1));
  if (equalJson(paths, present) && isRemoteNode(node) === config.isRemote) return undefined;
  return {
    annotations: { [serverPathsAnnotation]: paths.length > 0 ? JSON.stringify(paths) : null },
    labels: { [remoteLabel]: config.isRemote ? "true" : null },
  };
}

/** Servers that are down have no open tunnel and are reported separately. */
const withoutPeering = ({ clients }: ReverseTunnels) =>
  [...clients.values()].flatMap(({ state, hello, path }) =>
    state === "open" && hello?.peerPort && path?.canPeer === false ? [{ ...path, peerPort: hello.peerPort }] : [],
  );

function problemsOfServer(tunnels: ReverseTunnels): readonly ComponentProblem[] {
  return withoutPeering(tunnels).map(({ server, address, peerPort }) => ({
    code: "ServerPortBlocked",
    detail: `this server can reach the API of ${server}, but not its store at ${joinHostPort(address, peerPort)}`,
    remedy: `Allow TCP port ${peerPort} from this machine to ${server}.`,
  }));
}

function problemsOfWorker(tunnels: ReverseTunnels, { role, peerPort }: NodeConfig): readonly ComponentProblem[] {
  if (role !== "voter") return [];
  const prefix = "this node has --role voter but remains a worker because";
  if (tunnels.peerPortFailure) {
    const detail = `${prefix} it cannot open its peer port (${tunnels.peerPortFailure})`;
    return [{ code: "PortUnavailable", detail, remedy: "Free the port, or choose another with --peer-port." }];
  }
  const unreached = [...tunnels.clients].flatMap(([server, { failure }]) => (failure ? [server] : []));
  const servers = [...unreached, ...withoutPeering(tunnels).map(({ server }) => server)];
  if (servers.length === 0) return [];
  return [
    {
      code: "ServerPortBlocked",
      detail: `${prefix} it and ${servers.join(", ")} cannot both open connections to each other`,
      remedy: `Allow TCP port ${peerPort} and the API port in both directions, and set --node-external-ip on each machine behind NAT.`,
    },
  ];
}
