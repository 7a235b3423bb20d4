export { createDns, destroyDns } from "./dns.ts";
export type { Dns, DnsOptions } from "./dns.ts";
export type { DnsServerStats } from "./server.ts";
export { encodeQuery, recordTypes, responseCodeOf, responseCodes } from "./wire.ts";
export { resolveName } from "./answers.ts";
export { createClusterDnsZone, type ClusterDnsZone } from "./zone.ts";
