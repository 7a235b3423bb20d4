/** Sends requests through the proxy's own routes and filters, without a socket that another program could hold. */
import type { Ingress } from "#api/types/networking.v1.ts";
import { type Clock, raceTimeout, shortLine } from "#lib/base/index.ts";
import type { OnRequest } from "#lib/http/index.ts";
import type { RecordedStream } from "./telemetry/recorded-stream.ts";

const answerMsMax = 7_000;
const pathsMax = 50;

/** Returns why a route of the Ingress does not answer. A redirect, a login or the application's own 404 is an answer. */
export async function findSilentRoute(
  clock: Pick<Clock, "after">,
  { metadata, spec }: Ingress,
  onRequest: OnRequest,
): Promise<string | undefined> {
  const routes = (spec?.rules ?? []).flatMap(({ host, http }) =>
    host && http ? http.paths.map(({ path = "/" }) => ({ host: host.replace("*", "any"), path })) : [],
  );
  const checks = routes.slice(0, pathsMax).map(async ({ host, path }) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    let text = "";
    const record = onRequest(
      { method: "HEAD", authority: host, target: encodeURI(path), headers: [["user-agent", "kubun"]], hasBody: false },
      {
        inform: () => undefined,
        respond: () => resolve(),
        write: (bytes) => (text = new TextDecoder().decode(bytes.subarray(0, 300))),
        end: () => undefined,
        abort: () => resolve(),
        consume: () => undefined,
        isFull: false,
      },
    ) as RecordedStream;
    await raceTimeout(clock, answerMsMax, { result: promise, late: undefined });
    const { status, owner } = record;
    if (status === 499) record.onAborted(new Error("the check has timed out"));
    const url = `https://${host}${path}`;
    if (status === 499) return `${url} does not answer`;
    if (!owner?.includes(` ${metadata.namespace}/`))
      return `${url} ${owner ? "belongs to another namespace" : "has no route"}; "agent status" shows why`;
    // A server that does not know HEAD answers with 501.
    return status < 500 || status === 501 ? undefined : shortLine(`${url} answers with ${status} ${text}`.trim());
  });
  return (await Promise.all(checks)).find(Boolean);
}
