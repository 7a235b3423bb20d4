import * as v from "valibot";
import type { Schema } from "#lib/base/schema/index.ts";

/** Nodes of adjacent versions call each other, so a route may only gain optional fields. */
export interface KubeletRoute<Input extends object, Output> {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** `:name` stands for the input's field `name`. */
  readonly path: string;
  /** The subresource of the Node that a direct caller needs access to. */
  readonly access: "proxy" | "stats";
  /** The JSON body of a POST, or else the query. */
  readonly input: Schema<Input>;
  readonly output: Schema<Output>;
  /** Limits the whole call, or each silence in a response that is a stream. */
  readonly timeoutMs: number;
}

export const defineKubeletRoute = <Input extends object, Output>(route: KubeletRoute<Input, Output>) => route;

/** The output of a route that sends no JSON: true for status 200, or false for 202, which asks the caller to poll. */
export const completion: Schema<boolean> = v.boolean();

export const queryNumber = v.pipe(v.string(), v.transform(Number), v.number());

/** Returns the path and query on the kubelet's port. */
export function kubeletPathOf<Input extends object>(
  route: KubeletRoute<Input, unknown>,
  input: NoInfer<Input>,
): string {
  if (route.method === "POST") return route.path;
  let { path } = route;
  const query = new URLSearchParams();
  for (const [field, value] of Object.entries(input)) {
    if (route.path.includes(`:${field}`)) path = path.replace(`:${field}`, encodeURIComponent(String(value)));
    else for (const item of [value ?? []].flat()) query.append(field, String(item));
  }
  return query.size === 0 ? path : `${path}?${query}`;
}

/** Returns the API server's path that forwards to a kubelet. */
export const nodeProxyPath = (nodeName: string, kubeletPath: string): string =>
  `/api/v1/nodes/${encodeURIComponent(nodeName)}/proxy${kubeletPath}`;
