/** Opens connections from this node to the kubelets and pods of other nodes, which may be at other sites. */
import {
  isTcpReachable,
  connectTcp,
  DirectReachability,
  LocalSockets,
  NodeDialer,
  presentsCertificateFor,
  TunnelServer,
} from "#cluster/reverse-tunnel/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { byteStreamOf } from "#lib/socket/index.ts";
import type { TcpProbeResult, ProbeTarget } from "#store/cluster/index.ts";
import { tryConnect } from "../checks/try-connect.ts";
import { defineHostComponent, startedComponent, whileRunning } from "../components/component.ts";
import { nodeIdentity } from "./node.ts";
import { reverseTunnels } from "./reverse-tunnels.host.ts";
import { subprocesses } from "./subprocesses.host.ts";

export const nodeConnections = defineHostComponent({
  name: "node-connections",
  runsIn: "agent",
  needs: { identity: nodeIdentity, subprocesses, own: whileRunning(reverseTunnels) },
  onError: "log",
  start({ world, config: { nodeName }, paths, identity, subprocesses, own }) {
    const { clock } = world;
    const directory = openPkiDirectory(paths.pki);
    const direct = new DirectReachability({
      clock,
      accepts: isTcpReachable,
      isKubeletOf: (name, endpoint) =>
        presentsCertificateFor(endpoint, { name, ca: directory.read("kubelet-client-ca.crt") }),
    });
    const tunnels = new TunnelServer(world);
    const sockets = new LocalSockets(world, paths.tunnels);
    const dialer = new NodeDialer({
      clock,
      nodeName,
      direct,
      sockets,
      connect: async (endpoint) => byteStreamOf(await connectTcp(endpoint)),
      tunnels: identity.cluster.role === "server" ? tunnels : undefined,
      servers: () => own.current()?.clients ?? new Map(),
    });
    subprocesses.dialer = dialer;
    /**
     * A node at another site is probed through its tunnel. Its private address may belong to an unrelated machine in
     * the local network.
     */
    const probe = ({ name, address, port, reachableAddress }: ProbeTarget): Promise<TcpProbeResult> => {
      const known = reachableAddress === undefined ? address : new Map(reachableAddress).get(nodeName);
      return known === undefined ? tunnels.probe(name) : tryConnect({ address: known, port });
    };
    return startedComponent({ direct, tunnels, dialer, probe }, () => {
      sockets.close();
      tunnels.close();
    });
  },
});
