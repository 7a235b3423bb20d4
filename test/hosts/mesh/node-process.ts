/**
 * Runs one node's pod network as a process, without the rest of the agent. `MeshLab` starts it, and stands in for the
 * API.
 */
import { cidrOf, ApplyLoop, repeat } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { createPodNetwork, Mesh } from "#node/network/io.ts";
import type { MeshMember, NetworkRecord } from "#node/network/paths/member.ts";
import type { MeshOptions } from "#node/network/paths/mesh.ts";

export interface NodeSetup extends Pick<MeshOptions, "directory" | "nodeName" | "address" | "mode" | "wireguard"> {
  readonly podCidr: string;
  readonly clusterCidr: string;
  /** The node has one pod, in this namespace. */
  readonly netnsPath: string;
}

export interface NodeReport {
  readonly record: NetworkRecord;
  /** Each path is described like `vxlan 1450` or `wireguard 1440 through m1`. */
  readonly paths: Readonly<Record<string, string>>;
}

const setup = JSON.parse(process.argv[2]!) as NodeSetup;
const world = createSystemWorld({ level: "warn" });
// Tests of forged packets send from this address to show that the path itself is open.
const routedNetworks = [cidrOf("192.0.2.1/32")];
const network = createPodNetwork({ ...setup, world, routedNetworks, mustEncrypt: setup.mode === "wireguard" });
await network.start();
await network.attach({ sandboxId: "pod", netnsPath: setup.netnsPath, portMappings: [] });

let members: readonly MeshMember[] = [];
const mesh = new Mesh({ ...setup, world, network, serviceCidr: "10.43.0.0/16", onChange: () => loop.request() });
const loop = new ApplyLoop({
  world,
  log: world.log,
  what: setup.nodeName,
  apply,
  isIntact: () => true,
  verifyMs: 60_000,
});
repeat(world.clock, 5_000, () => loop.request());
process.on("message", (message: readonly MeshMember[] | "replaceKeys") => {
  if (message === "replaceKeys") mesh.replaceKeys("rotation");
  else members = message;
  loop.request();
});
process.send!("ready");

async function apply(): Promise<void> {
  if (members.length === 0) return;
  await mesh.apply(members);
  const paths = Array.from(mesh.paths, ([name, { hops, routes, relay }]) => {
    const words =
      hops[0].state === "lost" ? ["lost"] : [hops[0].encapsulation, routes[0]?.mtu, relay && `through ${relay.name}`];
    return [name, words.filter(Boolean).join(" ")] as const;
  });
  process.send!({ record: mesh.record(), paths: Object.fromEntries(paths) } satisfies NodeReport);
}
