/** Sends requests through the proxy's own routes and filters, without a socket that another program could hold. */
import type { Ingress } from "#api/types/networking.v1.ts";
import { type Clock, raceTimeout, shortLine } from "#lib/base/index.ts";
import type { OnRequest, RequestHead } from "#lib/http/index.ts";
import type { Route } from "../api/routing/index.ts";
import type { RecordedStream } from "./telemetry/recorded-stream.ts";

const answerMsMax = 7_000;
const pathsMax = 50;

/** Returns why a route of the Ingress does not answer. A redirect, a login or the application's own 404 is an answer. */
export async function findSilentRoute(
  clock: Pick<Clock, "after">,
  { metadata, spec }: Ingress,
  onRequest: OnRequest,
  findRoute: (head: RequestHead) => Route | undefined,
): Promise<string | undefined> {
  const routes = (spec?.rules ?? []).flatMap(({ host, http }) =>
    host && http
      ? http.paths.map(({ path = "/", pathType }) => ({ host: host.replace("*", "any"), path, pathType }))
      : [],
  );
  const checks = routes.slice(0, pathsMax).map(async ({ host, path, pathType }) => {
    const url = `https://${host}${path}`;
    const head: RequestHead = {
      method: "HEAD",
      authority: host,
      target: encodeURI(path),
      headers: [["user-agent", "kubun"]],
      hasBody: false,
    };
    const route = findRoute(head);
    if (route?.owner !== `Ingress ${metadata.namespace}/${metadata.name}`) {
      // An exact path of the same namespace leaves this route the paths below it.
      const isShared = route?.namespace === metadata.namespace && route.path.type === "exact" && pathType !== "Exact";
      return isShared
        ? undefined
        : `${url} ${route ? "belongs to another application" : "has no route"}; "agent status" shows why`;
    }
    if (route.filters?.maintenance !== undefined) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    let text = "";
    const record = onRequest(head, {
      inform: () => undefined,
      respond: () => resolve(),
      write: (bytes) => (text = new TextDecoder().decode(bytes.subarray(0, 300))),
      end: () => undefined,
      abort: () => resolve(),
      consume: () => undefined,
      isFull: false,
    }) as RecordedStream;
    await raceTimeout(clock, answerMsMax, { result: promise, late: undefined });
    const { status } = record;
    if (status === 499) record.onAborted(new Error("the check has timed out"));
    if (status === 499) return `${url} does not answer`;
    // A server that does not know HEAD answers with 501.
    return status < 500 || status === 501 ? undefined : shortLine(`${url} answers with ${status} ${text}`.trim());
  });
  return (await Promise.all(checks)).find(Boolean);
}
