import { cidrsOf } from "#lib/base/index.ts";
import { lookupAddresses } from "#lib/base/io.ts";
import type { EgressGuardOptions } from "#node/egress/index.ts";
import { localAddresses } from "#node/egress/io.ts";
import type { NodeConfig } from "../config/node-config.ts";

/** Returns the static inputs for the egress guards of the kubelet and the HTTP proxy. */
export const egressInputOf = ({ podCidr, serviceCidr, httpPort, httpsPort }: NodeConfig) =>
  ({
    lookup: lookupAddresses,
    localAddresses,
    clusterRanges: cidrsOf(`${podCidr},${serviceCidr}`),
    webPorts: [httpPort, httpsPort],
  }) satisfies Partial<EgressGuardOptions>;
