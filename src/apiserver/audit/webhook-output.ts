/** Sends events to a webhook as an EventList, retrying with exponential backoff. */
import { exactBackoffMs, sleep, type World } from "#lib/base/index.ts";
import type { AuditOutput } from "./buffered-backend.ts";

/** POSTs JSON. Rejects if there is no response or it is not successful. */
export type SendAuditBatch = (body: string) => Promise<unknown>;

/** The retry count, factor and jitter match upstream's webhooks. */
const triesMax = 5;
const backoffFactor = 1.5;
const jitter = 0.2;

export function auditWebhookOutput(world: World, send: SendAuditBatch, initialBackoffMs: number): AuditOutput {
  const backoff = { initialMs: initialBackoffMs, maxMs: Infinity, factor: backoffFactor };
  return {
    name: "webhook",
    async write(events) {
      const body = `{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[${events.join(",")}]}`;
      for (let tries = 1; ; tries++) {
        try {
          await send(body);
          return;
        } catch (error) {
          if (tries === triesMax) throw error;
          await sleep(world.clock, exactBackoffMs(backoff, tries - 1) * (1 + jitter * world.random.float()));
        }
      }
    },
    close: () => Promise.resolve(),
  };
}
