/**
 * The `local` provider, whose machines are bridged network namespaces on this server. They share its CPUs and memory.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import pLimit from "p-limit";
import { cidrOf } from "#lib/base/index.ts";
import { nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import { localNetwork } from "../hosts.ts";
import type { MachineProvider } from "../provider.ts";
import {
  joinArguments,
  type ProviderSettings,
  quoteShellWords,
  failIfVolumesScript,
  runProviderCommand,
  startScript,
  stopScript,
} from "./join.ts";

/** Also the name of the nftables table. */
const bridge = "kubun-local";

type Settings = Pick<ProviderSettings, "directory" | "agentCommand">;

const machinesIn = ({ directory }: Settings): string => join(directory, "local");
const namespaceOf = (name: string): string => `kubun-${name}`;

const agentOf = (settings: Settings, name: string) => ({
  agent: ["nsenter", `--net=/run/netns/${namespaceOf(name)}`, "--", ...settings.agentCommand],
  directory: join(machinesIn(settings), name),
});

export function localProvider(settings: ProviderSettings): MachineProvider {
  const wiring = pLimit(1);
  return {
    async create(poolMachine, token, signal) {
      const { name, host = "" } = poolMachine.machine;
      if (!Bun.which("ip")) throw new Error("the ip command is missing; install iproute2");
      await wiring(() => runProviderCommand(["sh", "-e"], { input: connectScript(name, host), signal }));
      masquerade();
      const pods = ["--max-pods", String(poolMachine.pool.spec.capacity["pods"] ?? 110)];
      const input = startScript(agentOf(settings, name), [...joinArguments(settings, poolMachine), ...pods], token);
      await runProviderCommand(["sh", "-e"], { input, signal });
    },
    delete({ machine: { name } }, signal) {
      const input = failIfVolumesScript(agentOf(settings, name)) + removeScript(settings, name);
      return runProviderCommand(["sh", "-e"], { input, signal });
    },
  };
}

/** Called by `agent reset`. */
export async function removeLocalMachines(settings: Settings): Promise<void> {
  if (!existsSync(machinesIn(settings))) return;
  const machines = readdirSync(machinesIn(settings)).map((name) => removeScript(settings, name));
  await runProviderCommand(["sh", "-e"], {
    input: [...machines, `ip link delete ${bridge} 2>/dev/null || true`].join("\n"),
  });
  using socket = new NftSocket();
  socket.commit(new NftBatch().addTable(bridge).deleteTable(bridge));
}

function connectScript(name: string, host: string): string {
  const namespace = quoteShellWords([namespaceOf(name)]);
  const device = `kubun-local${host.split(".").at(-1)}`;
  return `
    if ! ip link show ${bridge} >/dev/null 2>&1; then
      ip link add ${bridge} address 02:6b:75:62:00:01 type bridge
      ip address add ${localNetwork.gateway}/24 dev ${bridge}
      ip link set ${bridge} up
    fi
    if [ ! -e /run/netns/${namespace} ]; then
      ip netns add ${namespace}
      ip link delete ${device} 2>/dev/null || true
      ip link add ${device} master ${bridge} up type veth peer name eth0 netns ${namespace}
      printf '%s\\n' 'link set lo up' 'address add ${host}/24 dev eth0' 'link set eth0 up' \\
        'route add default via ${localNetwork.gateway}' | ip -netns ${namespace} -batch -
    fi`;
}

function removeScript(settings: Settings, name: string): string {
  const namespace = quoteShellWords([namespaceOf(name)]);
  // After a reboot the network namespace is gone. Recreate it, or `agent reset` would run in the server's namespace and
  // remove the server's own network rules.
  return `
    [ -e /run/netns/${namespace} ] || ip netns add ${namespace}
    ${stopScript(agentOf(settings, name))}
    ip netns delete ${namespace}`;
}

/**
 * Masquerades the machines' traffic so that they can pull images. Registries have no route back to the machines'
 * network.
 */
function masquerade(): void {
  const network = cidrOf(localNetwork.cidr);
  const batch = new NftBatch().addTable(bridge).deleteTable(bridge).addTable(bridge);
  batch.addChain(bridge, "out", { type: "nat", hook: "postrouting", priority: 100 });
  batch.addRule(bridge, "out", [
    ...nft.inNetwork("source", "==", network),
    ...nft.inNetwork("destination", "!=", network),
    nft.masquerade(),
  ]);
  using socket = new NftSocket();
  socket.commit(batch);
}
