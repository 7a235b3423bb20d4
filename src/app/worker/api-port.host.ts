/** Runs `ApiForwarder` on a worker's API port. */
import { nodeIdentity, podNetwork } from "../common/node.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { chooseAddresses, listenAddresses, localApiServerUrl } from "../config/network/addresses.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import { ApiForwarder } from "./api-forwarder.ts";

/** Listens on a machine address, because the pod network does not exist yet. */
export const apiPort = defineHostComponent({
  name: "api-port",
  runsIn: "agent",
  needs: { identity: nodeIdentity },
  async start({ world, config, paths, print, identity }) {
    const { servers } = identity.cluster;
    print("node", `${config.nodeName}, a worker`);
    print("data", paths.root);
    if (config.tlsNames.length > 0)
      world.log.warn("--tls-san has no effect while this node is a worker; set it on a server");
    if (config.apiAddress !== undefined)
      world.log.warn("--api-address has no effect while this node is a worker; set it on a server");
    const hostname = listenAddresses(config, chooseAddresses(config))[0]!;
    const forwarder = await ApiForwarder.open({
      world,
      hostname,
      port: config.apiPort,
      servers,
      pace: connectionTimingsOf(config),
    });
    print("API server", `${localApiServerUrl(config)}, forwarded to ${servers.length} servers`);
    return startedComponent(forwarder, () => forwarder.close());
  },
});

/** Additional listeners for pods, which need another address if `--bind` is a loopback address. */
export const apiPortForPods = defineHostComponent({
  name: "pod-api-port",
  runsIn: "agent",
  needs: { identity: nodeIdentity, network: podNetwork },
  async start({ world, config, identity, network }) {
    const { servers } = identity.cluster;
    await using stack = new AsyncDisposableStack();
    const forwarders: ApiForwarder[] = [];
    for (const hostname of listenAddresses(config, network.addresses).slice(1)) {
      const forwarder = await ApiForwarder.open({
        world,
        hostname,
        port: config.apiPort,
        servers,
        pace: connectionTimingsOf(config),
      });
      stack.defer(() => forwarder.close());
      forwarders.push(forwarder);
    }
    return startedComponent(forwarders, stack.move());
  },
});
