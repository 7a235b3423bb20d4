/** Connects `FloatingAddress` to this machine's interfaces and NAT rules, and to the other servers. */
import { networkInterfaces } from "node:os";
import {
  addressAt,
  cidrContainsIpString,
  cidrOf,
  cidrSize,
  cidrsOf,
  ipFamilyOf,
  isLoopbackIp,
  type Logger,
  maskedCidr,
  type World,
} from "#lib/base/index.ts";
import { ensurePortRedirect, removePortRedirect } from "#lib/netlink/index.ts";
import { FloatingAddress } from "#node/announcer/index.ts";
import { neighborDeviceFor, openNeighborDevice } from "#node/announcer/io.ts";
import type { ApiAddressLease } from "#store/cluster/index.ts";
import { probeReadyz } from "../../checks/probe-readyz.ts";
import { tryConnect } from "../../checks/try-connect.ts";
import type { NodeIdentity } from "../../config/data-directory/node-identity.ts";
import type { NodeAddressPlan } from "../../config/network/addresses.ts";
import type { NodeConfig } from "../../config/node-config.ts";

interface Host {
  readonly world: World;
  readonly config: NodeConfig;
  readonly identity: NodeIdentity;
  readonly addresses: NodeAddressPlan;
}

const table = "kubun-api";
/** Runs before the rules for Services and host ports, so that neither can intercept the API. */
const priority = -107;
/** The holder's kernel accepts a connection within this time, however busy its agent is. */
const connectMsMax = 250;

export function announceApiVirtualIp(
  from: { readonly address: string; readonly port: number },
  lease: ApiAddressLease,
  { world, config, identity, addresses }: Host,
): FloatingAddress {
  const { address } = from;
  const family = ipFamilyOf(address);
  const setAccepting = (isAccepting: boolean): void => {
    if (!isAccepting) return removeApiRedirect(address, world.log);
    const own = addresses.internal.find((each) => ipFamilyOf(each) === family);
    if (own === undefined || isLoopbackIp(addresses.node)) {
      throw new Error(`this server does not listen on an ${family} address of the network; see --bind`);
    }
    ensurePortRedirect({ table, priority, protocols: ["tcp"], from, to: { address: own, port: config.apiPort } });
  };
  return new FloatingAddress({
    world,
    nodeName: config.nodeName,
    address,
    lease,
    setAccepting,
    openDevice() {
      const owner = identity.cluster.servers.find((each) => each.address === address);
      if (owner) throw new Error(`it is the address of the server ${owner.name}`);
      const name = interfaceFor(address, config);
      if (name === undefined) return undefined;
      // Find out now, and not during a failover, whether the kernel accepts the rules.
      setAccepting(true);
      setAccepting(false);
      return openNeighborDevice(name, family);
    },
    async isServing(name) {
      const server = identity.cluster.servers.find((each) => each.name === name);
      if (server === undefined || (await tryConnect(server, connectMsMax)) !== "accepted") return false;
      return (await probeReadyz(server)) === 200;
    },
  });
}

/** Only logs a failure, which means that this machine could not have installed the rules either. */
export function removeApiRedirect(address: string, log: Logger): void {
  try {
    removePortRedirect(table, address);
  } catch (error) {
    log.debug("failed to remove the rules of the API address", { error });
  }
}

/** Returns the Ethernet interface whose subnet contains the address. Throws if the address is not free to use. */
function interfaceFor(address: string, { podCidr, serviceCidr }: NodeConfig): string | undefined {
  if (cidrsOf(`${podCidr},${serviceCidr}`).some((cidr) => cidrContainsIpString(cidr, address))) {
    throw new Error("it is in the cluster's range for pods or Services");
  }
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  if (own.some((each) => each.address === address)) throw new Error("it is an address of this machine");
  const subnet = own
    .flatMap(({ cidr }) => (cidr ? maskedCidr(cidrOf(cidr)) : []))
    .find((each) => cidrContainsIpString(each, address));
  if (subnet === undefined) return undefined;
  const reserved = subnet.family === "IPv4" ? [0, Number(cidrSize(subnet)) - 1] : [0];
  if (reserved.some((offset) => addressAt(subnet, offset) === address)) {
    throw new Error("it is the network or broadcast address of its subnet");
  }
  return neighborDeviceFor(address);
}
