/**
 * Applies `--api-address`, and takes part in holding the cluster's floating API address
 * (docs/internals/nodes.md#the-floating-api-address).
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, equalJson, errorMessage, joinHostPort, raceTimeout } from "#lib/base/index.ts";
import { apiAddressKey, ApiAddressLease } from "#store/cluster/index.ts";
import { nodeIdentity, podNetwork } from "../../common/node.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { store } from "../store/store.ts";
import { apiListeners } from "./api-listeners.host.ts";

/** Startup waits this long for a changed flag to be stored. */
const configureMs = 5_000;
const retryMs = 5_000;

export const apiAddress = defineHostComponent({
  name: "api-address",
  runsIn: "agent",
  needs: { identity: nodeIdentity, store, network: podNetwork, apiListeners },
  onError: "restart",
  async start({ world, config, print, identity, store: { storage }, network }, { restart }) {
    await using stack = new AsyncDisposableStack();
    let cancelRetry: Cancel | undefined;
    const retry = (): void => {
      cancelRetry ??= world.clock.after(retryMs, restart);
    };
    stack.defer(() => cancelRetry?.());
    const lease = new ApiAddressLease(storage);
    await lease.refresh(true);
    const configured = lease.configure({ node: config.nodeName, value: config.apiAddress, port: config.apiPort });
    const result = configured.then(() => undefined, errorMessage);
    const failure = await raceTimeout(world.clock, configureMs, { result, late: "the store did not respond" });
    if (failure !== undefined) retry();

    const { endpoint } = lease;
    const follow = (): void =>
      void lease.refresh(true).then(() => equalJson(lease.endpoint, endpoint) || restart(), retry);
    const watch = storage.watch({ key: apiAddressKey }, { onEvents: follow, onClosed: retry });
    stack.defer(() => watch.cancel());
    follow();

    // Imported lazily, because most clusters have no floating address.
    const load = () => import("./hold-api-address.ts");
    const former = identity.cluster.apiAddress;
    if (former) (await load()).removeApiRedirect(former.address, world.log);
    identity.changeCluster({ apiAddress: endpoint });
    const host = { world, config, identity, addresses: network.addresses };
    const floating = endpoint && (await load()).announceApiVirtualIp(endpoint, lease, host);
    stack.defer(() => floating?.stop());
    if (endpoint) print("API address", `https://${joinHostPort(endpoint.address, endpoint.port)}`);

    const mismatch = mismatchOf(config.apiAddress, endpoint?.address ?? "none", failure);
    return startedComponent(() => [floating?.problem, mismatch].filter((each) => each !== undefined), stack.move());
  },
  health: (problems) => problems(),
});

function mismatchOf(flag: string | undefined, used: string, failure: string | undefined): ComponentProblem | undefined {
  if (failure !== undefined) return { code: "ApiAddressMismatch", detail: `failed to store the setting: ${failure}` };
  if (flag === undefined || flag === used) return undefined;
  return { code: "ApiAddressMismatch", detail: `it has --api-address ${flag}, but the cluster uses ${used}` };
}
