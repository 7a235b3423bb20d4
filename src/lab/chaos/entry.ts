/** `agent chaos-pod [SOCKET]`: the program in the pods of a chaos run. */
import { Resolver } from "node:dns/promises";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { replaceFileSync } from "#lib/base/io.ts";
import {
  requestEcho,
  type ChaosRequestResult,
  catchRequestError,
  type PodRequestResults,
  podPort,
  post,
  requestMsMax,
  serviceAddresses,
  volumePath,
} from "./requests.ts";

/**
 * Without a socket, the pod is a server. With one, it is a client that makes its requests when triggered through the
 * socket, which works even when the pod network does not.
 */
export function runPod([socket]: readonly string[]): void {
  process.on("SIGTERM", () => process.exit(0));
  if (socket === undefined) return void Bun.serve({ port: podPort, fetch: answer });
  rmSync(socket, { force: true });
  Bun.serve({ unix: socket, fetch: async () => Response.json(await makeRequests()) });
}

async function answer(request: Request): Promise<Response> {
  const body = await request.text();
  return new Response(request.url.endsWith("/write") ? String(countWrite()) : body);
}

function countWrite(): number {
  const path = `${volumePath}/writes`;
  const writes = (existsSync(path) ? Number(readFileSync(path, "utf8")) : 0) + 1;
  replaceFileSync(path, String(writes));
  return writes;
}

async function makeRequests(): Promise<PodRequestResults> {
  const write = post(`http://${serviceAddresses.data}/write`).then((text) => ({ writes: Number(text) }));
  const [name, service, volume] = await Promise.all(
    [lookUp(), requestEcho(serviceAddresses.web), write].map(catchRequestError),
  );
  return { DNS: name!, Service: service!, volume: volume! };
}

/** A new resolver has no cache. */
async function lookUp(): Promise<ChaosRequestResult> {
  const [found] = await new Resolver({ timeout: requestMsMax, tries: 1 }).resolve4("web.default.svc.cluster.local");
  return found === serviceAddresses.web ? {} : { error: `the answer is ${found}` };
}
