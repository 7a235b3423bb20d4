/** Calls token and access review webhooks at the address in a kubeconfig. */
import { type World, sleep } from "#lib/base/index.ts";
import type { AuthWebhookServer } from "../auth-settings.ts";
import { isConnectionReset } from "./failure.ts";
import type { Transport } from "./http-transport.ts";
import { sendBuffered, type BufferedResponse } from "./send-buffered.ts";
import { urlRequestFields } from "./target.ts";
import { jsonHeaders, parseWebhookResponse } from "./webhook-client.ts";

export type SendReview = (server: AuthWebhookServer, review: object, timeouts: ReviewTimeouts) => Promise<unknown>;

export interface ReviewTimeouts {
  /** Total timeout across all attempts. */
  readonly timeoutMs: number;
  /** Delay between the first two attempts. Defaults to 500. */
  readonly firstPauseMs?: number;
}

const triesMax = 5;
const pauseFactor = 1.5;
/**
 * Maximum number of concurrent reviews. More are rejected immediately, so that a hung webhook cannot exhaust memory.
 */
const inFlightMax = 1_000;

/** The returned function rejects if there is no valid response within the timeout. */
export function createReviewSender(world: World, transport: Transport): SendReview {
  let inFlight = 0;
  return async (server, review, timeouts) => {
    if (inFlight >= inFlightMax) throw new Error(`${server.url} has not answered ${inFlight} requests`);
    inFlight++;
    try {
      return parseWebhookResponse(await sendAgain(world, transport, requestOf(server, review), timeouts));
    } finally {
      inFlight--;
    }
  };
}

type Request = Omit<Parameters<typeof sendBuffered>[2], "timeoutMs">;

function requestOf({ url, trust, serverName, token }: AuthWebhookServer, review: object): Request {
  const { target, ...location } = urlRequestFields(url);
  const credentials = token === undefined ? [] : [["authorization", `Bearer ${token}`] as const];
  return {
    ...location,
    target: { ...target, serverName: serverName ?? target.serverName },
    method: "POST",
    trust,
    headers: [...jsonHeaders, ...credentials],
    body: JSON.stringify(review),
  };
}

/** Retries on 429, 5xx and connection resets, which may be transient. */
async function sendAgain(
  world: World,
  transport: Transport,
  request: Request,
  { timeoutMs, firstPauseMs = 500 }: ReviewTimeouts,
): Promise<BufferedResponse> {
  const { clock } = world;
  const endMs = clock.monotonicMs() + timeoutMs;
  let pauseMs = firstPauseMs;
  for (let tries = 1; ; tries++) {
    const isLastTry = () => tries === triesMax || clock.monotonicMs() + pauseMs >= endMs;
    try {
      const answer = await sendBuffered(world, transport, { ...request, timeoutMs: endMs - clock.monotonicMs() });
      const isFinal = answer.status !== 429 && answer.status < 500;
      if (isFinal || isLastTry()) return answer;
    } catch (error) {
      if (!isConnectionReset(error) || isLastTry()) throw error;
    }
    await sleep(clock, pauseMs);
    pauseMs *= pauseFactor;
  }
}

/** Returns the status of a response, which may omit apiVersion and kind. Throws if the response has another type. */
export function reviewStatusOf(answer: unknown, type: { readonly apiVersion: string; readonly kind: string }): unknown {
  const { apiVersion, kind, status = null } = (answer ?? {}) as Readonly<Record<string, unknown>>;
  const isExpected = (apiVersion || type.apiVersion) === type.apiVersion && (kind || type.kind) === type.kind;
  if (isExpected && (kind || status)) return status;
  throw new Error(`expected ${type.apiVersion}, Kind=${type.kind}, got ${String(apiVersion)}, ${String(kind)}`);
}
