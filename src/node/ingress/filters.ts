/** These functions apply the filters of a route to requests and responses. */
import type { HeaderChange, PathChange, Redirect, Route, WeightedBackend } from "#api/routing/index.ts";
import type { Header, RequestHead } from "#lib/http/index.ts";
import type { LocalReply } from "./local-replies.ts";
import { hostOf } from "./request-target.ts";

/** `random` returns a number from 0 to 1. The result is undefined if no backend wants requests. */
export function chooseBackend(backends: readonly WeightedBackend[], random: () => number): WeightedBackend | undefined {
  if (backends.length === 1 && backends[0]!.weight > 0) return backends[0];
  const total = backends.reduce((sum, { weight }) => sum + weight, 0);
  let left = random() * total;
  return backends.find(({ weight }) => weight > 0 && (left -= weight) < 0);
}

/** Routes must not change the framing or the host of a message, because that would let requests be smuggled. */
const ofMessage: ReadonlySet<string> = new Set([
  "connection",
  "content-length",
  "host",
  "keep-alive",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

export function changeHeaders(headers: readonly Header[], change: HeaderChange | undefined): readonly Header[] {
  if (change === undefined) return headers;
  const { set = [], add = [], remove = [] } = change;
  const replaced = new Set([...remove, ...set.map(({ name }) => name)].filter((name) => !ofMessage.has(name)));
  return [
    ...headers.filter(([name]) => !replaced.has(name)),
    ...[...set, ...add].flatMap(({ name, value }): Header[] => (isSafe(name, value) ? [[name, value]] : [])),
  ];
}

const isSafe = (name: string, value: string): boolean =>
  !ofMessage.has(name) && /^[!#$%&'*+.^_`|~0-9a-z-]+$/.test(name) && /^[\t -~\x80-\xff]*$/.test(value);

/** `path` is the path of the request as routes see it. */
export function rewrite(head: RequestHead, path: string, route: Route): RequestHead {
  const change = route.filters?.rewrite;
  if (change === undefined) return head;
  return {
    ...head,
    authority: change.host ?? head.authority,
    target: changePath(head.target, path, { route, change: change.path }),
  };
}

export interface RedirectContext {
  readonly path: string;
  /** The client has connected to this port. */
  readonly port: number;
  readonly isSecure: boolean;
}

export function redirect(head: RequestHead, route: Route, to: Redirect, context: RedirectContext): LocalReply {
  const scheme = to.scheme ?? (context.isSecure ? "https" : "http");
  const usual = scheme === "https" ? 443 : 80;
  const port = to.port ?? (to.scheme === undefined ? context.port : usual);
  const host = `${to.host ?? hostOf(head.authority)}${port === usual ? "" : `:${port}`}`;
  const target = changePath(head.target, context.path, { route, change: to.path });
  return { status: to.status, headers: [["location", `${scheme}://${host}${target}`]], body: "" };
}

interface PathContext {
  readonly route: Route;
  readonly change: PathChange | undefined;
}

function changePath(target: string, path: string, { route, change }: PathContext): string {
  if (change === undefined) return target;
  const query = target.includes("?") ? target.slice(target.indexOf("?")) : "";
  if (change.type === "full") return `${change.value || "/"}${query}`;
  const matched = route.path.value.replace(/\/$/, "").length;
  const rest = path.slice(matched);
  if (rest === "") return `${change.value || "/"}${query}`;
  // The endpoint gets the path as the route has understood it.
  const escaped = encodeURI(rest).replaceAll("?", "%3F").replaceAll("#", "%23");
  return `${change.value.replace(/\/$/, "")}${escaped}${query}`;
}
