/** The packets that announcers exchange, in ARP's terms. `arp.ts` and `ndp.ts` encode them for each IP family. */
import { anyAddress, ipFamilyOf } from "#lib/base/index.ts";

export interface NeighborPacket {
  readonly operation: "request" | "reply";
  readonly sender: NeighborAddress;
  readonly target: NeighborAddress;
}

export interface NeighborAddress {
  readonly hardwareAddress: Uint8Array;
  readonly address: string;
}

/** Builds a gratuitous announcement, which makes all neighbors update their caches. */
export function gratuitousAnnouncement(address: string, hardwareAddress: Uint8Array): NeighborPacket {
  const nobody = new Uint8Array(6);
  return {
    operation: "request",
    sender: { hardwareAddress, address },
    target: { hardwareAddress: nobody, address },
  };
}

/** Builds a probe for the address. Without `from`, the sender address is unspecified, so no neighbor updates its cache. */
export function neighborProbeFor(
  address: string,
  hardwareAddress: Uint8Array,
  from: string = anyAddress[ipFamilyOf(address)],
): NeighborPacket {
  return { ...gratuitousAnnouncement(address, hardwareAddress), sender: { hardwareAddress, address: from } };
}

export function neighborReplyTo({ sender, target }: NeighborPacket, hardwareAddress: Uint8Array): NeighborPacket {
  return { operation: "reply", sender: { hardwareAddress, address: target.address }, target: sender };
}
