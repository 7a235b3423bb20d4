/**
 * What the kernel's dataplanes need on the machine besides their rules.
 *
 * The kernel routes before the rules run, so without a route to the cluster IPs a machine that has no default route
 * cannot connect to them. No packet takes this route: its destination is rewritten first.
 */
import { type Cidr, cidrHas, formatCidr, type IpFamily } from "#lib/base/index.ts";
import { RouteSocket, writeSysctl } from "#lib/netlink/index.ts";

export interface HostOptions {
  readonly family: IpFamily;
  readonly clusterCidr: Cidr;
  readonly serviceCidr: Cidr;
}

/** Lets node ports work on 127.0.0.1. IPv6 has no such setting. */
const localnetSysctl = "net/ipv4/conf/all/route_localnet";
/** Most kernels turn an IPv6 route through `lo` into a refusal, so the route gets a device of its own. */
const routeDevices = { IPv4: "lo", IPv6: "kubun-svc" } as const;

export function prepareHost({ family, clusterCidr, serviceCidr }: HostOptions): void {
  using route = new RouteSocket();
  const name = routeDevices[family];
  if (family === "IPv4") writeSysctl(localnetSysctl, "1");
  else if (route.link(name) === undefined) addUnusedDevice(route, name);
  const device = route.link(name);
  if (device === undefined) return;
  if (!device.up) route.setUp(device.index);
  // NetworkPolicies know the node by the gateway address of its pods.
  const loopback = route.link("lo")?.index;
  const preferredSource = route
    .addresses(family)
    .flatMap(({ address, interfaceIndex }) => (interfaceIndex === loopback ? address.split("/")[0]! : []))
    .find((address) => cidrHas(clusterCidr, address));
  route.setRoute({
    destination: formatCidr(serviceCidr),
    interfaceIndex: device.index,
    ...(preferredSource && { preferredSource }),
  });
}

/** `hadRules` says that kubun's rules existed. Then kubun has also changed the setting. */
export function restoreHost({ family, serviceCidr }: HostOptions, hadRules: boolean): void {
  if (family === "IPv4" && hadRules) writeSysctl(localnetSysctl, "0");
  using route = new RouteSocket();
  const device = route.link(routeDevices[family]);
  if (device === undefined) return;
  if (family === "IPv6") route.deleteLink(device.index);
  else route.deleteRoute({ destination: formatCidr(serviceCidr), interfaceIndex: device.index });
}

/** Adds a veth pair whose other end stays down. Every kernel that runs pods has this kind of device. */
function addUnusedDevice(route: RouteSocket, name: string): void {
  const mac = (last: number) => Uint8Array.of(0x0a, 0x73, 0, 0, 0, last);
  // A device with a small MTU would limit the segments of every connection that is opened through its route.
  route.addVeth({ name, mac: mac(1), mtu: 65_535, peer: { name: `${name}-end`, mac: mac(2) } });
  route.disableIpv6Autoconfiguration(route.link(name)!.index);
}
