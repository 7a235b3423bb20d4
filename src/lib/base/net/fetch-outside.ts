import { getCACertificates } from "node:tls";
import { proxyOptionFor } from "./proxy-option.ts";

let authorities: readonly string[] | undefined;

/** Adds the system's CA store, where administrators install their own CAs. Bun trusts only its bundled list. */
export const hostCaCertificates = (): readonly string[] =>
  (authorities ??= [...new Set([...getCACertificates("system"), ...getCACertificates("default")])]);

/**
 * Sends a request to a service outside the cluster, with the host's proxy and CAs. `tls.ca` replaces those CAs. Only
 * `signal` limits the time. It follows no redirect, which would take credentials and data to another origin.
 */
export function fetchOutside(
  target: string | URL | Request,
  init: BunFetchRequestInit & { readonly signal: AbortSignal },
): Promise<Response> {
  return fetch(target, {
    ...proxyOptionFor(target instanceof Request ? target.url : target),
    redirect: "manual",
    timeout: false,
    ...init,
    tls: { ca: [...hostCaCertificates()], ...init.tls },
  } as BunFetchRequestInit);
}
