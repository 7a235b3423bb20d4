import { GzipEncoder, loadTlsContext } from "#lib/http/io.ts";
import { digestOf, verifyPasswordHash } from "./filters/password-hashes.ts";
import type { IngressOptions } from "./ingress.ts";

export { acceptConnections } from "./listener/listener.ts";

/** Proxy options that need native libraries, and so are unavailable in browsers. */
export const nativeProxyOptions = {
  loadTlsContext,
  hashes: { digestOf, matchesHash: verifyPasswordHash },
  createGzipEncoder: () => new GzipEncoder(),
} satisfies Partial<IngressOptions>;
