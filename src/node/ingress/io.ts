import { lookup } from "node:dns/promises";
import { GzipEncoder, loadTlsContext } from "#lib/http/io.ts";
import type { IngressOptions } from "./ingress.ts";
import { digestOf, matchesHash } from "./password-hashes.ts";

export { acceptConnections } from "./listener.ts";

/** These options of the proxy need the libraries or the resolver of the machine. */
export const machineParts = {
  loadTlsContext,
  hashes: { digestOf, matchesHash },
  createGzipEncoder: () => new GzipEncoder(),
  resolve: async (host) => (await lookup(host, { order: "ipv4first" })).address,
} satisfies Partial<IngressOptions>;
