import { lookup } from "node:dns/promises";
import type { HostResolver } from "./egress.ts";

/** Resolves a host with the system resolver. IPv4 addresses come first. */
export const lookupAddresses: HostResolver = async (host) =>
  (await lookup(host, { all: true, order: "ipv4first" })).map(({ address }) => address);
