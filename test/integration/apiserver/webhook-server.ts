/** An HTTPS server on loopback that responds to AdmissionReviews. */
import type { AdmissionRequest, AdmissionResponse } from "#api/types/admission.v1.ts";
import type { Status } from "#api/types/meta.v1.ts";
import { testPki } from "./certificates.ts";

type Verdict = Partial<Omit<AdmissionResponse, "status">> & { readonly status?: Partial<Status> };

/** Return a promise that never settles for a webhook that does not respond. */
export type WebhookHandler = (request: AdmissionRequest) => Verdict | Response | Promise<Verdict | Response>;

export interface WebhookServer extends Disposable {
  /** The requests of all reviews, in order, by path. */
  readonly asked: ReadonlyMap<string, readonly AdmissionRequest[]>;
  /** The server's certificate, in PEM. */
  readonly certificate: string;
  /** The clientConfig for a webhook whose responses come from `answer`. */
  serve(path: string, answer: WebhookHandler): { readonly url: string; readonly caBundle: string };
}

export async function startWebhookServer(): Promise<WebhookServer> {
  const { ca, server: pair } = await testPki();
  const answers = new Map<string, WebhookHandler>();
  const asked = new Map<string, AdmissionRequest[]>();
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { key: pair.key, cert: pair.certificate },
    async fetch(request) {
      const { pathname } = new URL(request.url);
      const { request: review, ...type } = (await request.json()) as { readonly request: AdmissionRequest };
      asked.get(pathname)!.push(review);
      const answer = await answers.get(pathname)!(review);
      if (answer instanceof Response) return answer;
      return Response.json({ ...type, response: { uid: review.uid, allowed: true, ...answer } });
    },
  });
  return {
    asked,
    certificate: pair.certificate,
    serve(path, answer) {
      answers.set(path, answer);
      asked.set(path, []);
      return { url: `https://127.0.0.1:${server.port}${path}`, caBundle: btoa(ca.certificate) };
    },
    [Symbol.dispose]: () => void server.stop(true),
  };
}

/** The response of a mutating webhook. */
export function patchWith(...operations: readonly object[]): Verdict {
  return { patch: btoa(JSON.stringify(operations)), patchType: "JSONPatch" };
}

/** One webhook of a configuration, by default for CREATE of ConfigMaps. */
export function webhook(name: string, clientConfig: object, more: object = {}): object {
  const rules = [{ operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources: ["configmaps"] }];
  return {
    name: `${name}.example.com`,
    clientConfig,
    rules,
    sideEffects: "None",
    admissionReviewVersions: ["v1"],
    ...more,
  };
}
