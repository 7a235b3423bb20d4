import { expect, test } from "bun:test";
import { startCluster } from "#cmd/library/node.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { podOf, waitForReadyPods, serviceOf } from "./objects.ts";

async function refuse(request: Request): Promise<Response> {
  const { request: asked, ...review } = (await request.json()) as { request: { uid: string } };
  return Response.json({
    ...review,
    response: { uid: asked.uid, allowed: false, status: { message: "no secrets here" } },
  });
}

const webhookAt = (clientConfig: object) => ({
  apiVersion: "admissionregistration.k8s.io/v1",
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "hook" },
  webhooks: [
    {
      name: "hook.example.com",
      clientConfig,
      sideEffects: "None",
      admissionReviewVersions: ["v1"],
      rules: [{ apiGroups: [""], apiVersions: ["v1"], resources: ["secrets"], operations: ["CREATE"] }],
    },
  ],
});
const secret = { apiVersion: "v1", kind: "Secret", metadata: { name: "a" } };

test("a webhook runs in a pod", async () => {
  await using cluster = await startCluster({ images: { hook: ({ serve }) => serve(8080, refuse) } });
  await cluster.apply([
    podOf("hook"),
    serviceOf("hook"),
    webhookAt({ service: { namespace: "default", name: "hook", port: 80 } }),
  ]);
  await waitForReadyPods(cluster, 1);
  await cluster.clock.advance("1s");
  await expect(cluster.apply(secret)).rejects.toThrow("no secrets here");
});

test("advancing the clock waits for an external webhook", async () => {
  const content = { commonName: "hook", nowMs: Date.now(), validDays: 1 };
  const authority = await createCa({ ...content, commonName: "authority" });
  const { certificate: cert, key } = await issueCertificate(authority, {
    ...content,
    ipAddresses: ["127.0.0.1"],
    usages: ["server"],
  });
  await using cluster = await startCluster({ paused: true });
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert, key },
    async fetch(request) {
      cluster.clock.advance("1h").catch(() => undefined);
      // A clock jump would pass the webhook's timeout in fewer iterations than this.
      for (let turn = 0; turn < 5_000; turn++) await new Promise(setImmediate);
      return refuse(request);
    },
  });
  await cluster.apply(webhookAt({ url: server.url.href, caBundle: btoa(authority.certificate) }));
  await expect(cluster.apply(secret)).rejects.toThrow("no secrets here");
});
