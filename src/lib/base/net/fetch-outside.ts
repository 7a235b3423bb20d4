import { getCACertificates } from "node:tls";
import { shortLine } from "../encoding/one-line.ts";
import { proxyOptionFor } from "./proxy-option.ts";

let authorities: readonly string[] | undefined;

/** Adds the system's CA store, where administrators install their own CAs. Bun trusts only its bundled list. */
export const hostCaCertificates = (): readonly string[] =>
  (authorities ??= [...new Set([...getCACertificates("system"), ...getCACertificates("default")])]);

/**
 * Sends a request to a service outside the cluster, with the host's proxy and CAs. `tls.ca` replaces those CAs. It
 * follows no redirect, which would take credentials and data to another origin. Without a `signal`, it gives up after
 * five minutes of silence.
 */
export function fetchOutside(target: string | URL | Request, init: BunFetchRequestInit): Promise<Response> {
  return fetch(target, {
    ...proxyOptionFor(target instanceof Request ? target.url : target),
    redirect: "manual",
    timeout: !init.signal,
    ...init,
    tls: { ca: [...hostCaCertificates()], ...init.tls },
  } as BunFetchRequestInit);
}

/** Gets a file that a user has named, and follows its redirects. `fetch` sends credentials only to the first origin. */
export const download = (url: string, signal?: AbortSignal): Promise<Response> =>
  fetchOutside(url, { redirect: "follow", timeout: true, signal });

/** Returns the status and the beginning of the other party's reason. It leaves out a web page, and each of `secrets`. */
export async function describeRefusal(response: Response, secrets: readonly string[] = []): Promise<string> {
  const { status, headers, body } = response;
  const reader = body?.getReader();
  const first = await reader?.read().catch(() => undefined);
  await reader?.cancel().catch(() => undefined);
  if (headers.has("location"))
    return `${status}, a redirect to ${URL.parse(headers.get("location")!, response.url)?.host}`;
  const text = new TextDecoder().decode(first?.value).trim();
  const shown = secrets.reduce((rest, secret) => rest.replaceAll(secret, "…"), text);
  return /^(<!doctype|<html|$)/i.test(shown) ? `${status}` : `${status}: ${shortLine(shown)}`;
}
