/** Outbound calls from an API server to kubelets, pods and webhooks. */
import type { KubeletConnector, KubeletTarget, OutboundTransport } from "#apiserver/index.ts";
import { splitHostPort } from "#lib/base/index.ts";
import { openSessionTunnel } from "#node/kubelet/index.ts";
import type { BootContext } from "./boot.ts";
import { NetworkError } from "./network.ts";
import { type Peer, canReachPeer } from "./context.ts";

const asApiServer = { type: "apiServer" } as const;

export function kubeletConnector({ machine, surroundings, network }: BootContext): KubeletConnector {
  const find = ({ address, port }: KubeletTarget): Peer => {
    const found = surroundings.machines.find((each) => each.address === address);
    if (found?.kubelet && canReachPeer(machine, found)) return found;
    throw new NetworkError(`dial tcp ${address}:${port}: connect: no route to host`);
  };
  return {
    async request(target, path, init) {
      const to = find(target);
      const request = new Request(`https://${to.address}${path}`, { ...init, duplex: "half" } as RequestInit);
      return network.send(machine, to, (sent) => to.kubelet!.handle(sent, asApiServer), request);
    },
    async upgrade(target, path, headers) {
      const { address, kubelet } = find(target);
      const answer = await kubelet!.upgrade(new Request(`https://${address}${path}`, { headers }), asApiServer);
      return "serve" in answer ? openSessionTunnel(answer) : answer;
    },
  };
}

/**
 * Calls to Services and pods are simulated, without TLS. Calls to a URL leave the cluster, to reach a test's webhook.
 */
export function outboundTransport({ machine, surroundings: { outside }, network }: BootContext): OutboundTransport {
  return {
    async send(request) {
      const { address, target, query, method, headers, body, trust, signal } = request;
      if (target.service === undefined && target.nodeName === undefined) {
        if (outside) return outside.send(request);
        throw new NetworkError(`${target.host} is outside of the simulated cluster`);
      }
      const { host, port } = splitHostPort(address);
      const url = `${trust ? "https" : "http"}://${target.host}${target.path}${query}`;
      const init = { method, headers: headers as [string, string][], body, signal, duplex: "half" } as RequestInit;
      return network.connect(machine, host, Number(port))(new Request(url, init));
    },
    upgrade: () => Promise.reject(new NetworkError("a simulated container answers only plain HTTP requests")),
  };
}
