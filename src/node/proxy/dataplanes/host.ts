/**
 * Host configuration that the kernel dataplanes need besides their rules.
 *
 * The kernel looks up a route before the rules run, so a host without a default route needs a route to the cluster IPs.
 * No packet actually takes that route, because the rules rewrite the packet's destination before it is sent.
 */
import { type Cidr, cidrContainsIpString, formatCidr, type IpFamily } from "#lib/base/index.ts";
import { RouteSocket, writeSysctl } from "#lib/netlink/index.ts";

export interface HostOptions {
  readonly family: IpFamily;
  readonly clusterCidr: Cidr;
  readonly serviceCidr: Cidr;
}

/** Lets node ports work on 127.0.0.1. IPv6 has no such setting. */
const localnetSysctl = "net/ipv4/conf/all/route_localnet";
/** Most kernels turn an IPv6 route through `lo` into a reject route, so IPv6 gets a dedicated interface. */
const routeDevices = { IPv4: "lo", IPv6: "kubun-svc" } as const;

export function prepareHost({ family, clusterCidr, serviceCidr }: HostOptions): void {
  using route = new RouteSocket();
  const name = routeDevices[family];
  if (family === "IPv4") writeSysctl(localnetSysctl, "1");
  else if (route.link(name) === undefined) addUnusedDevice(route, name);
  const device = route.link(name);
  if (device === undefined) return;
  if (!device.up) route.setUp(device.index);
  // NetworkPolicies identify the node by its pod gateway address.
  const loopback = route.link("lo")?.index;
  const preferredSource = route
    .addresses(family)
    .flatMap(({ address, interfaceIndex }) => (interfaceIndex === loopback ? address.split("/")[0] : []))
    .find((address) => cidrContainsIpString(clusterCidr, address));
  route.setRoute({
    destination: formatCidr(serviceCidr),
    interfaceIndex: device.index,
    ...(preferredSource && { preferredSource }),
  });
}

/** `hadRules` means that kubun's rules existed, which implies that kubun changed the sysctl. */
export function restoreHost({ family, serviceCidr }: HostOptions, hadRules: boolean): void {
  if (family === "IPv4" && hadRules) writeSysctl(localnetSysctl, "0");
  using route = new RouteSocket();
  const device = route.link(routeDevices[family]);
  if (device === undefined) return;
  if (family === "IPv6") route.deleteLink(device.index);
  else route.deleteRoute({ destination: formatCidr(serviceCidr), interfaceIndex: device.index });
}

/** Adds a veth pair whose other end stays down. Every kernel that runs pods supports veth. */
function addUnusedDevice(route: RouteSocket, name: string): void {
  const mac = (last: number) => Uint8Array.of(0x0a, 0x73, 0, 0, 0, last);
  // A small MTU would limit the segment size of every connection opened through this route.
  route.addVeth({ name, mac: mac(1), mtu: 65_535, peer: { name: `${name}-end`, mac: mac(2) } });
  route.disableIpv6Autoconfiguration(route.link(name)!.index);
}
