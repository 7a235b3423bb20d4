/** An admission webhook that runs in a pod. */
import { expect } from "bun:test";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { bunImage, importBun } from "../e2e/images.ts";
import { eventually } from "../support/eventually.ts";
import { waitMs } from "./expectations.ts";
import { podOf } from "./host.ts";
import type { Sites } from "./sites.ts";

/** Checks that the first host's API server reaches a webhook on this node. */
export async function expectWebhookOn(sites: Sites, nodeName: string): Promise<void> {
  const { node } = sites.first;
  await importBun(node);
  await installWebhook(sites, nodeName);
  const create = () => node.kubectl(["create", "configmap", "refused", "--dry-run=server"]);
  await eventually(
    "the answer of the webhook",
    async () => {
      expect((await create()).stderr).toContain("hook says no");
      return true;
    },
    waitMs,
  );
  await sites.kubectl("delete", "validatingwebhookconfiguration", "hook");
}

/** The webhook rejects the ConfigMap `refused`. */
async function installWebhook(sites: Sites, nodeName: string): Promise<void> {
  const times = { nowMs: Date.now(), validDays: 1 };
  const ca = await createCa({ commonName: "hook authority", ...times });
  const pair = await issueCertificate(ca, {
    commonName: "hook",
    dnsNames: ["hook.default.svc"],
    usages: ["server"],
    ...times,
  });
  const program = `Bun.serve({ port: 8443, tls: ${JSON.stringify({ cert: pair.certificate, key: pair.key })}, async fetch(sent) {
    const { request: { uid, name }, ...review } = await sent.json();
    return Response.json({ ...review, response: { uid, allowed: name !== "refused", status: { message: "hook says no" } } });
  } })`;
  const pod = podOf("hook", "", { image: bunImage, command: ["/bun", "-e", program] });
  const metadata = { name: "hook" };
  await sites.apply(
    { ...pod, spec: { ...pod.spec, nodeName } },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata,
      spec: { selector: { app: "hook" }, ports: [{ port: 443, targetPort: 8443 }] },
    },
    {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: "ValidatingWebhookConfiguration",
      metadata,
      webhooks: [
        {
          name: "hook.example.org",
          admissionReviewVersions: ["v1"],
          sideEffects: "None",
          clientConfig: { service: { namespace: "default", name: "hook" }, caBundle: btoa(ca.certificate) },
          rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["configmaps"] }],
        },
      ],
    },
  );
}
