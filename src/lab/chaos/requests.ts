/** The requests of the application. Its pods and the clients outside both use them, so this file loads little. */
import { errorMessage } from "#lib/base/index.ts";

/** The addresses are fixed, so that a request to a Service does not depend on DNS. */
export const serviceAddresses = { web: "10.43.200.1", data: "10.43.200.2" } as const;
export const podPort = 8080;
export const volumePath = "/data";
export const requestMsMax = 4_000;
/** Large enough for several full-size packets in each direction. */
const body = "kubun ".repeat(1000);

export interface ChaosRequestResult {
  /** Absent on success. */
  readonly error?: string;
  /** The total write count returned by a volume write. */
  readonly writes?: number;
}

/** The client pod of a node makes these requests. */
export type PodRequestResults = Readonly<Record<"DNS" | "Service" | "volume", ChaosRequestResult>>;

export const catchRequestError = (request: Promise<ChaosRequestResult>): Promise<ChaosRequestResult> =>
  request.catch((error: unknown) => ({ error: errorMessage(error) }));

/** `host` may have a port. */
export async function requestEcho(host: string): Promise<ChaosRequestResult> {
  return (await post(`http://${host}/echo`)) === body ? {} : { error: "the response is corrupt" };
}

/** Uses a new connection per request, because an established one would bypass new firewall rules. */
export async function post(url: string): Promise<string> {
  const signal = AbortSignal.timeout(requestMsMax);
  const init = { method: "POST", body, headers: { connection: "close" }, keepalive: false, signal };
  const response = await fetch(url, { ...init, proxy: false });
  const text = await response.text();
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return text;
}
