/** Rewrites the endpoints of the `kubernetes` Service to the addresses that this node's pods can reach. Pure. */
import { internalAddressOf } from "#api/index.ts";
import { serverNetworkPathsOf } from "#api/kubun/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { ipFamilyOf, isLoopbackIp } from "#lib/base/index.ts";

export const kubernetesServiceKey = "default/kubernetes";

/**
 * The slices list the servers' InternalIPs, but a node at another site reaches a server at a different address, or not
 * at all. If there is no NAT between the node and any server, the slices are returned unchanged.
 */
export function reachableApiServerSlices(
  slices: readonly EndpointSlice[],
  { own, nodeOf }: { readonly own: Node; readonly nodeOf: (name: string) => Node | undefined },
): readonly EndpointSlice[] {
  const serverPaths = serverNetworkPathsOf(own)
    .filter(({ address }) => !isLoopbackIp(address))
    .map((path) => ({ ...path, internal: internalAddressOf(nodeOf(path.server) ?? {}) }));
  if (
    serverPaths.every(
      ({ address, observedAddress, internal = address }) =>
        address === internal && observedAddress === internalAddressOf(own),
    )
  )
    return slices;
  const reachable = slices.flatMap((slice) =>
    (slice.endpoints ?? []).flatMap((endpoint): readonly EndpointSlice[] => {
      const [listed = ""] = endpoint.addresses;
      const translated = serverPaths
        .filter(({ address, internal }) => internal === listed && ipFamilyOf(address) === ipFamilyOf(listed))
        .map(({ address, port }) => ({
          ...slice,
          ports: (slice.ports ?? []).map((each) => ({ ...each, port })),
          endpoints: [{ ...endpoint, addresses: [address] }],
        }));
      const isOwn = listed === internalAddressOf(own) && translated.length === 0;
      return isOwn ? [{ ...slice, endpoints: [endpoint] }] : translated;
    }),
  );
  return reachable.length > 0 ? reachable : slices;
}
