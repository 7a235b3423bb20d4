import { expect, test } from "bun:test";
import { serverPathsAnnotation } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { errorMessage, sleep, streamPair } from "#lib/base/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { DirectReachability } from "./direct-reachability.ts";
import { NodeDialer } from "./node-dialer.ts";
import { DialError, type Endpoint, type DialRoute } from "./protocol.ts";

const internal = "192.168.1.1";
const external = "203.0.113.9";
const pod = { address: "10.42.1.5", port: 443 };

function nodeReachedAt(reachableAddress: string | undefined): Node {
  const paths = [{ server: "s", address: "203.0.113.1", port: 6443, observedAddress: external, reachableAddress }];
  return {
    metadata: liveMeta({ name: "n", annotations: { [serverPathsAnnotation]: JSON.stringify(paths) } }),
    status: {
      addresses: [
        { type: "InternalIP", address: internal },
        { type: "ExternalIP", address: external },
      ],
    },
  };
}

/** `working` holds the routes that work: addresses, `tunnel` and `relay`. Other addresses drop packets. */
function dialerWith(...hops: readonly string[]) {
  const world = createFakeWorld();
  const { clock } = world;
  const working = new Set(hops);
  let taken = "";
  const take = async (hop: string) => {
    if (!working.has(hop)) throw new DialError(`the ${hop} fails`);
    taken = hop;
    return streamPair()[0];
  };
  const answers = async ({ address }: Endpoint) => {
    if (working.has(address)) return true;
    await sleep(clock, 4_000);
    return false;
  };
  const dialer = new NodeDialer({
    clock,
    nodeName: "s",
    direct: new DirectReachability({ clock, accepts: answers, isKubeletOf: (_name, endpoint) => answers(endpoint) }),
    sockets: {
      open: async (_key, connect) => {
        await connect();
        return taken;
      },
    },
    connect: ({ address }) => take(address),
    tunnels: { idOf: () => (working.has("tunnel") ? 1 : undefined), dial: () => take("tunnel") },
    servers: () => new Map([["other", { state: "open", connections: 1, relay: () => take("relay") } as const]]),
  });
  const hopOf = async (found: Promise<DialRoute>) =>
    (
      await Promise.all([
        found.then(({ address, socketPath }) => socketPath ?? address, errorMessage),
        world.advance(20_000),
      ])
    )[0];
  return { dialer, working, hopOf };
}

test("a kubelet is reached over the best route that currently works", async () => {
  const hops = [internal, external, "tunnel", "relay"];
  const { dialer, working, hopOf } = dialerWith(...hops);
  const next = () => hopOf(dialer.toKubelet(nodeReachedAt(internal)));
  for (const hop of hops) {
    // The first request after a change may use a tunnel while the new route is being measured.
    expect([...working]).toContain(await next());
    expect(await next()).toBe(hop);
    working.delete(hop);
  }
  expect(await next()).toBe("it accepts no connection from s, and the relay fails");
  working.add(internal);
  expect(await next()).toBe(internal);
});

test("a pod at another site is reached through the tunnel, or else through the pod network", async () => {
  const { dialer, working, hopOf } = dialerWith("tunnel", pod.address, internal);
  expect(await hopOf(dialer.toPort(nodeReachedAt(internal), pod))).toBe(pod.address);
  expect(await hopOf(dialer.toPort(nodeReachedAt(external), pod))).toBe("tunnel");
  working.delete("tunnel");
  expect(await hopOf(dialer.toPort(nodeReachedAt(undefined), pod))).toBe(pod.address);
  // An unrelated machine in the server's own network has the node's address.
  expect(await hopOf(dialer.toPort(nodeReachedAt(undefined), { address: internal, port: 80 }))).toBe("the relay fails");
});
