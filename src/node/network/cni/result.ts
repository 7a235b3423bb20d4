/**
 * The inputs and outputs of CNI plugins. Pure.
 *
 * @see https://www.cni.dev/docs/spec/#section-5-result-types
 * @see https://www.cni.dev/docs/conventions/ for the capabilities
 */
import * as v from "valibot";
import { ipFamilyOf, hostCidr, isIp } from "#lib/base/index.ts";
import type { Infer } from "#lib/base/schema/index.ts";
import type { AttachRequest } from "../types.ts";
import { type CniVersion, isCniVersionAtLeast } from "./config-list.ts";

export const podInterface = "eth0";

const legacyIpSchema = v.nullish(v.looseObject({ ip: v.string() }));

/** Unknown fields are kept, because the result is passed on to the next plugin. */
export const cniResultSchema = v.looseObject({
  interfaces: v.nullish(v.array(v.looseObject({ name: v.string(), sandbox: v.optional(v.string()) }))),
  ips: v.nullish(v.array(v.looseObject({ address: v.string(), interface: v.nullish(v.number()) }))),
  // Versions before 0.3.0.
  ip4: legacyIpSchema,
  ip6: legacyIpSchema,
});
export type CniResult = Infer<typeof cniResultSchema>;

export const cniErrorSchema = v.looseObject({ msg: v.string(), details: v.optional(v.string()) });

/**
 * Returns the text of a plugin's error. Multus surrounds the cause with a copy of the request, which is left out, because
 * it is so long that Events and `agent status` would cut off the cause.
 */
export function cniErrorMessage({ msg, details }: Infer<typeof cniErrorSchema>): string {
  const cause = /\bERRORED: (.*?)\s*(?:': StdinData: .*)?$/s.exec(msg)?.[1] ?? msg;
  return details ? `${cause}: ${details}` : cause;
}

/** Returns the first address of each IP family on `eth0`. An address without an interface counts as being on `eth0`. */
export function podIpsOf({ interfaces, ips, ip4, ip6 }: CniResult): readonly string[] {
  const onPodInterface = (ips ?? []).filter(
    ({ interface: index }) => (interfaces?.[index ?? -1]?.name ?? podInterface) === podInterface,
  );
  const addresses = [...onPodInterface.map(({ address }) => address), ip4?.ip, ip6?.ip]
    .map((cidr = "") => cidr.split("/")[0])
    .filter(isIp);
  return [...Map.groupBy(addresses, ipFamilyOf).values()].map(([first]) => first);
}

export interface VethPair {
  readonly host: { readonly name: string; readonly mac: string };
  readonly pod: { readonly mac: string };
}

interface OwnAttachment {
  readonly netnsPath: string;
  readonly pair: VethPair | undefined;
  readonly addresses: readonly string[];
}

/** Returns the result of kubun's plugin. It names both ends of the pair, which `bandwidth` needs. */
export function builtInPluginResult(cniVersion: CniVersion, { netnsPath, pair, addresses }: OwnAttachment): CniResult {
  if (!isCniVersionAtLeast(cniVersion, "0.3.0")) {
    const entries = addresses.map((ip) => [ipFamilyOf(ip) === "IPv4" ? "ip4" : "ip6", { ip: hostCidr(ip) }]);
    return { cniVersion, ...Object.fromEntries(entries) };
  }
  return {
    cniVersion,
    interfaces: [{ name: podInterface, ...pair?.pod, sandbox: netnsPath }, ...(pair ? [pair.host] : [])],
    ips: addresses.map((ip) => ({
      ...(!isCniVersionAtLeast(cniVersion, "1.0.0") && { version: ipFamilyOf(ip) === "IPv4" ? "4" : "6" }),
      address: hostCidr(ip),
      interface: 0,
    })),
  };
}

/** Returns the value of `CNI_ARGS`, with the keys that Kubernetes runtimes pass. */
export const cniArgsOf = ({ sandboxId, pod }: AttachRequest): string =>
  `IgnoreUnknown=1;K8S_POD_NAMESPACE=${pod.namespace};K8S_POD_NAME=${pod.name};` +
  `K8S_POD_INFRA_CONTAINER_ID=${sandboxId};K8S_POD_UID=${pod.uid}`;

export function capabilityArgumentsOf({ portMappings, bandwidth }: AttachRequest): Record<string, unknown> {
  const { ingress, egress } = bandwidth ?? {};
  return {
    portMappings: portMappings.map(({ protocol, containerPort, hostPort, hostIp }) => ({
      protocol: protocol.toLowerCase(),
      containerPort,
      hostPort,
      hostIP: hostIp,
    })),
    bandwidth: bandwidth && {
      ...(ingress && { ingressRate: ingress, ingressBurst: burstOf(ingress) }),
      ...(egress && { egressRate: egress, egressBurst: burstOf(egress) }),
    },
  };
}

/** The lower bound fits two 64 KiB segments. The upper bound is the plugin's. */
const burstBits = { min: 2 ** 20, max: 2 ** 32 - 1 };

/** Allows 100 ms of traffic at once. With containerd's burst of 512 MiB, short transfers would not be limited at all. */
const burstOf = (bitsPerSecond: number): number =>
  Math.min(Math.max(Math.ceil(bitsPerSecond / 10), burstBits.min), burstBits.max);
