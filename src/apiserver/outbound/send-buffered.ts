/** Sends one request to an external server and reads the whole response, within a timeout. */
import { readText, type World } from "#lib/base/index.ts";
import type { OutboundRequest, Transport } from "./http-transport.ts";
import { sendWithFailover } from "./failover.ts";

export interface BufferedRequest extends Omit<OutboundRequest, "address" | "signal"> {
  /** Returns equivalent addresses as `host:port`. Throws an Error when there is none. */
  readonly addresses: () => readonly string[];
  readonly timeoutMs: number;
  /** Aborted when the caller stops waiting. */
  readonly signal?: AbortSignal | undefined;
}

export interface BufferedResponse {
  readonly status: number;
  readonly text: string;
}

const redirectsMax = 10;

/** Rejects when there is no response, with the message of Go's HTTP client. */
export async function sendBuffered(
  { clock, random }: World,
  transport: Transport,
  { addresses, timeoutMs, signal, ...request }: BufferedRequest,
): Promise<BufferedResponse> {
  const limit = new AbortController();
  const cancelTimer = clock.after(timeoutMs, () => limit.abort());
  const sent = { ...request, signal: signal === undefined ? limit.signal : AbortSignal.any([signal, limit.signal]) };
  const { target, method } = request;
  try {
    return await sendWithFailover({ random, target, addresses: addresses() }, async (address) => {
      const response = await sendFollowingRedirects(transport, { ...sent, address });
      return { status: response.status, text: await readText(response) };
    });
  } catch (error) {
    const why = limit.signal.aborted
      ? "context deadline exceeded"
      : signal?.aborted
        ? "context canceled"
        : (error as Error).message;
    const verb = method.charAt(0) + method.slice(1).toLowerCase();
    throw new Error(`${verb} ${JSON.stringify(urlOf(request))}: ${why}`, { cause: error });
  } finally {
    cancelTimer();
  }
}

const urlOf = ({ trust, target, query }: Pick<OutboundRequest, "trust" | "target" | "query">): string =>
  `${trust === undefined ? "http" : "https"}://${target.host}${target.path}${query}`;

async function sendFollowingRedirects(transport: Transport, first: OutboundRequest): Promise<Response> {
  let request = first;
  for (let redirects = 0; ; redirects++) {
    const response = await transport.send(request);
    const next = redirects < redirectsMax ? redirected(request, response) : undefined;
    if (next === undefined) return response;
    await readText(response);
    request = next;
  }
}

/** Follows only redirects that keep the method and the origin, so a server cannot send the request anywhere else. */
function redirected(request: OutboundRequest, { status, headers }: Response): OutboundRequest | undefined {
  const codes = request.method === "GET" ? [301, 302, 303, 307, 308] : [307, 308];
  const location = codes.includes(status) ? headers.get("location") : null;
  if (location === null) return undefined;
  const from = new URL(urlOf(request));
  const to = URL.parse(location, from.href);
  if (to?.origin !== from.origin) return undefined;
  return { ...request, target: { ...request.target, path: to.pathname }, query: to.search };
}
