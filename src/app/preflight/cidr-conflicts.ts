/** Finds overlaps between the cluster's CIDRs and the machine's own networks, which would cut the machine off. */
import { networkInterfaces } from "node:os";
import { cidrContainsIpString, cidrsOf, formatCidr } from "#lib/base/index.ts";
import type { NodeConfig } from "../config/node-config.ts";

export interface CidrConflict {
  readonly device: string;
  readonly message: string;
  /** The flag that sets the range. */
  readonly flag: string;
}

export function findCidrConflicts({ podCidr, serviceCidr }: NodeConfig): readonly CidrConflict[] {
  const own = Object.entries(networkInterfaces()).flatMap(([device, all = []]) =>
    all.map(({ address }) => ({ device, address })),
  );
  return Object.entries({ "--pod-cidr": podCidr, "--service-cidr": serviceCidr }).flatMap(([flag, text]) =>
    cidrsOf(text).flatMap((range) =>
      own
        .filter(({ address }) => cidrContainsIpString(range, address))
        .map(({ device, address }) => {
          const message = `${device} has the address ${address}, which is in the cluster's range ${formatCidr(range)}`;
          return { device, message, flag };
        }),
    ),
  );
}
