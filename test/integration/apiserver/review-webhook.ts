/** An HTTPS server on loopback that responds to token and access reviews. */
import type { AuthWebhookServer } from "#apiserver/auth-settings.ts";
import { testPki } from "./certificates.ts";

// Tests read reviews of several kinds.
// oxlint-disable-next-line typescript/no-explicit-any
export type Review = any;

export interface ReviewWebhook extends Disposable {
  readonly server: AuthWebhookServer;
  /** The specs of all reviews, in order. */
  readonly asked: Review[];
  /** Returns the status, or the whole response. */
  answer: (spec: Review) => object | Response | Promise<object | Response>;
}

export async function startReviewWebhook(answer: ReviewWebhook["answer"]): Promise<ReviewWebhook> {
  const { ca, server: pair } = await testPki();
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { key: pair.key, cert: pair.certificate },
    async fetch(request) {
      const review = (await request.json()) as Review;
      webhook.asked.push(review.spec);
      const status = await webhook.answer(review.spec);
      return status instanceof Response ? status : Response.json({ ...review, status });
    },
  });
  const webhook: ReviewWebhook = {
    server: { url: `https://127.0.0.1:${server.port}/review?a=b`, trust: { caBundle: btoa(ca.certificate) } },
    asked: [],
    answer,
    [Symbol.dispose]: () => void server.stop(true),
  };
  return webhook;
}
