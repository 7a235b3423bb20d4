/** Requests to the API server. Each carries the user's token; no cookies are used. */
import { signal } from "@preact/signals";
import { ApiError, type KubeList, type KubeObject, parseWarningHeader } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { readJson } from "#lib/base/index.ts";
import type { Patch } from "../../model/changes.ts";
import { syncServerTime } from "./clock.ts";
import { dashboardHost, type SocketOptions } from "./host.ts";
import { showToast } from "./messages.ts";

/** A cluster token, or the `agent dashboard` session secret. Empty if the browser uses a client certificate. */
export const token = signal("");

/** Set when the server returns 401. */
export const isTokenRejected = signal(false);

/** As `accept`, it makes the server send only the metadata of each item. */
export const metadataListType = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";

export interface RequestOptions {
  readonly method?: string;
  /** Sent as JSON. */
  readonly body?: unknown;
  readonly contentType?: string;
  readonly accept?: string | undefined;
  readonly signal?: AbortSignal;
}

/** Rejects with ApiError for a non-2xx status, and with TypeError for a network failure. */
export async function request(path: string, options: RequestOptions = {}): Promise<Response> {
  const { method = "GET", body, contentType = "application/json", accept = "application/json, */*" } = options;
  const headers = new Headers({ accept });
  if (token.peek() !== "") headers.set("authorization", `Bearer ${token.peek()}`);
  if (body !== undefined) headers.set("content-type", contentType);
  const response = await fetchInterruptibly(path, { method, headers, body: JSON.stringify(body) }, options.signal);
  syncServerTime(response.headers.get("date"));
  if (method !== "GET") for (const text of parseWarningHeader(response.headers.get("warning"))) showToast(text, "busy");
  if (response.ok) return response;
  if (response.status === 401) isTokenRejected.value = true;
  const status = (await response.json().catch(() => undefined)) as Status | undefined;
  throw new ApiError({ metadata: {}, message: `HTTP ${response.status}`, ...status, code: response.status });
}

const unanswered = new Set<(isServerReady: Promise<boolean>) => void>();

/**
 * Ends the reads that wait for an answer. They would keep the browser's six connections, and block all others. If the
 * server turns out to be ready, they are sent again, so that a slow moment does not fail an operation halfway.
 */
export function interruptReads(isServerReady: Promise<boolean>): void {
  for (const interrupt of unanswered) interrupt(isServerReady);
}

/** Reads that always hang must give up their connections in the end. */
const attemptsMax = 3;

async function fetchInterruptibly(path: string, init: RequestInit, ended: AbortSignal | undefined): Promise<Response> {
  for (let attempt = 1; ; attempt++) {
    const own = new AbortController();
    let mayRepeat = Promise.resolve(false);
    const interrupt = (isServerReady: Promise<boolean>) => {
      mayRepeat = isServerReady;
      own.abort(new TypeError("the server has not answered"));
    };
    if (init.method === "GET" || path.includes("/selfsubjectaccessreviews")) unanswered.add(interrupt);
    try {
      return await dashboardHost.fetch(path, { ...init, signal: AbortSignal.any([own.signal, ended ?? own.signal]) });
    } catch (error) {
      if (attempt === attemptsMax || !(await mayRepeat)) throw error;
    } finally {
      unanswered.delete(interrupt);
    }
  }
}

export async function requestJson<T>(path: string, options?: RequestOptions): Promise<T> {
  return (await readJson(await request(path, options))) as T;
}

/**
 * API servers pretty-print JSON for browsers by default. That doubles its size, and forces the server to decode each
 * object instead of sending the stored bytes.
 */
export function requestList<T extends KubeObject>(path: string, signal: AbortSignal): Promise<KubeList<T>> {
  return requestJson(withQuery(path, { pretty: "false" }), { signal });
}

/** Omits empty values. */
export function withQuery(path: string, query: Readonly<Record<string, string | undefined>>): string {
  const entries = Object.entries(query).filter((entry): entry is [string, string] => Boolean(entry[1]));
  return entries.length === 0 ? path : `${path}${path.includes("?") ? "&" : "?"}${new URLSearchParams(entries)}`;
}

const patchTypes = {
  json: "application/json-patch+json",
  merge: "application/merge-patch+json",
  strategic: "application/strategic-merge-patch+json",
  apply: "application/apply-patch+yaml",
} as const;

export interface WriteOptions {
  readonly isDryRun?: boolean;
}

const forWriting = (path: string, { isDryRun }: WriteOptions) =>
  withQuery(path, { fieldManager: "kubun-dashboard", fieldValidation: "Strict", dryRun: isDryRun ? "All" : "" });

export function patch<T>(path: string, { type, body }: Patch, options: WriteOptions = {}): Promise<T> {
  return requestJson(forWriting(path, options), { method: "PATCH", body, contentType: patchTypes[type] });
}

export function create<T>(path: string, body: T, options: WriteOptions = {}): Promise<T> {
  return requestJson(forWriting(path, options), { method: "POST", body });
}

/** The server rejected a WebSocket or is unreachable. Browsers do not reveal which. */
export class SocketError extends Error {}

/**
 * Resolves when the socket closes after having opened, or when the signal aborts. Streams use WebSockets because
 * browsers open only six HTTP/1.1 connections per server.
 */
export async function runSocket(path: string, options: Optional<SocketOptions, "protocol">): Promise<void> {
  if (!options.signal.aborted) await dashboardHost.runSocket(path, { protocol: "binary.k8s.io", ...options });
}

type Optional<T, Key extends keyof T> = Omit<T, Key> & Partial<Pick<T, Key>>;
