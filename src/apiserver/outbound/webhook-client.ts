/** Calls webhooks: sends JSON, and expects JSON within a timeout. */
import { errorMessage, parseJson, type World } from "#lib/base/index.ts";
import { sendBuffered, type BufferedResponse } from "./send-buffered.ts";
import { describeHttpStatus } from "./failure.ts";
import { backendAddressesOf, outboundTargetOf, type ServiceResolver, type ClientConfig } from "./target.ts";
import type { Transport } from "./http-transport.ts";

export interface WebhookCall {
  readonly clientConfig: ClientConfig;
  /** Sent as JSON. */
  readonly body: unknown;
  readonly timeoutMs: number;
  /** Aborted when the caller stops waiting. */
  readonly signal?: AbortSignal;
}

export class WebhookClient {
  readonly #world: World;
  readonly #backends: ServiceResolver;
  readonly #transport: Transport;

  constructor(world: World, backends: ServiceResolver, transport: Transport) {
    this.#world = world;
    this.#backends = backends;
    this.#transport = transport;
  }

  /** Returns the parsed response. Rejects with upstream's message. */
  async call({ clientConfig, body, timeoutMs, signal }: WebhookCall): Promise<unknown> {
    const target = outboundTargetOf(clientConfig);
    const answer = await sendBuffered(this.#world, this.#transport, {
      // Upstream drops a trailing slash, so the webhook may serve only the path without it.
      target: { ...target, path: target.path.replace(/\/$/, "") },
      addresses: () => backendAddressesOf(clientConfig, this.#backends),
      method: "POST",
      query: timeoutQuery(timeoutMs),
      headers: jsonHeaders,
      body: JSON.stringify(body),
      trust: { caBundle: clientConfig.caBundle },
      timeoutMs,
      signal,
    });
    return parseWebhookResponse(answer);
  }
}

export const jsonHeaders = [
  ["accept", "application/json"],
  ["accept-encoding", "identity"],
  ["content-type", "application/json"],
] as const;

/** Formats the timeout as a Go duration. */
const timeoutQuery = (ms: number): string => `?timeout=${ms < 1000 ? `${ms}ms` : `${ms / 1000}s`}`;

export function parseWebhookResponse({ status, text }: BufferedResponse): unknown {
  if (status < 200 || status > 206) throw new Error(describeHttpStatus(status, text));
  try {
    return parseJson(text);
  } catch (error) {
    throw new Error(`couldn't get version/kind; json parse error: ${errorMessage(error)}`, { cause: error });
  }
}
