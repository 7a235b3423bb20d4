/** A server's API listeners (port 6443 by default). */
import { listen, type Listener } from "#apiserver/index.ts";
import { podNetwork } from "../../common/node.ts";
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "../../components/component.ts";
import { listenAddresses } from "../../config/network/addresses.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { apiServerTls } from "../certificates/tls-options.ts";
import { apiServer } from "./api-server.ts";

/** At the limit, the count hovers just below it while connections are closed. */
const fullShare = 0.9;

export const apiListeners = defineHostComponent({
  name: "api-listeners",
  runsIn: "agent",
  needs: { apiServer, certificates, network: podNetwork },
  onError: "log",
  async start({ world, config, print, apiServer, certificates, network: { addresses } }) {
    const { pki } = certificates;
    await using stack = new AsyncDisposableStack();
    const listeners: Listener[] = [];
    for (const hostname of listenAddresses(config, addresses)) {
      const listener = await listen(apiServer, {
        hostname,
        port: config.apiPort,
        tls: apiServerTls(pki),
        log: world.log,
      });
      listeners.push(listener);
      stack.defer(() => listener.close());
      stack.defer(certificates.follow(["apiServer", "ca"], () => listener.reload(apiServerTls(pki))));
    }
    print("API server", addresses.server);
    return startedComponent(listeners, stack.move());
  },
  health(listeners): ComponentHealthResult {
    const full = listeners.map((each) => each.connectionUsage()).find(({ count, max }) => count >= max * fullShare);
    if (full === undefined) return undefined;
    const cause = full.isLimitedByFiles ? "; the agent's open file limit allows no more" : "";
    return {
      code: "ApiConnectionsFull",
      detail: `over ${fullShare * 100}% of its ${full.max} connections are in use${cause}`,
    };
  },
});
