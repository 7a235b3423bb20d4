import { lookup } from "node:dns/promises";
import type { Lookup } from "./egress.ts";

/** Resolves a host with the system resolver. IPv4 addresses come first. */
export const lookupAddresses: Lookup = async (host) =>
  (await lookup(host, { all: true, order: "ipv4first" })).map(({ address }) => address);
