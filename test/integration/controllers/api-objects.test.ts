/** How the controllers of quotas, CRDs, CSRs and roles handle failures and unusual objects. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import type { Draft } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { certificateApprover } from "#control/controllers/certificates/controller.ts";
import { planAggregatedRules } from "#control/controllers/clusterrole-aggregation/plan.ts";
import { customResourceDefinitionController } from "#control/controllers/customresourcedefinition/controller.ts";
import { resourceQuotaController } from "#control/controllers/resourcequota/controller.ts";
import { rootCaPublisher } from "#control/controllers/root-ca/controller.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { newCsr, type Subject } from "../../support/certificate-request.ts";
import { mergePatch, pod } from "../apiserver/fixtures.ts";
import { SharedApiServer, ControllerStepper } from "./stepper.ts";

const {
  certificateSigningRequests,
  configMaps,
  customResourceDefinitions,
  networkPolicies,
  pods,
  resourceQuotas,
  validatingWebhookConfigurations,
} = resourceReferences;
const api = new SharedApiServer();

const quotaStepper = () =>
  new ControllerStepper(
    api,
    resourceQuotaController,
    {},
    {
      follow: () => () => {},
      find: ({ plural }) => [pods, configMaps].find((each) => each.plural === plural) as never,
    },
  );

test("a quota is enforced although one of its kinds cannot be listed", async () => {
  const hard = { pods: "0", configmaps: "1" };
  await api.add(resourceQuotas, { metadata: { name: "q" }, spec: { hard } });
  const stepper = quotaStepper();
  stepper.intercept = (line) => line === "GET configmaps" && new Response("broken", { status: 403 });
  await expect(stepper.reconcile("default/q")).rejects.toThrow();
  expect((await api.get(resourceQuotas, "q")).status).toEqual({ hard, used: { pods: "0" } });
});

test("a pod that leaves a quota's scope is removed from its usage", async () => {
  await api.add(pods, pod("a"));
  await api.add(resourceQuotas, { metadata: { name: "q" }, spec: { hard: { pods: "1" }, scopes: ["NotTerminating"] } });
  const stepper = quotaStepper();
  await stepper.settle();
  await api.patch(pods, "a", { spec: { activeDeadlineSeconds: 60 } });
  await stepper.settle();
  expect((await api.get(resourceQuotas, "q")).status?.used).toEqual({ pods: "0" });
});

const things = { group: "example.com", version: "v1", plural: "things", kind: "Thing", namespaced: true };

async function establish({ group, plural, kind }: typeof things) {
  const name = `${plural}.${group}`;
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  const subresources = { scale: { specReplicasPath: ".spec.size", statusReplicasPath: ".status.size" } };
  const definition: Draft<CustomResourceDefinition> = {
    metadata: { name, annotations: { "api-approved.kubernetes.io": "unapproved" } },
    spec: {
      group,
      scope: "Namespaced",
      names: { plural, kind },
      versions: [{ name: "v1", served: true, storage: true, schema, subresources }],
    },
  };
  await api.add(customResourceDefinitions, definition);
  const stepper = new ControllerStepper(api, customResourceDefinitionController);
  await stepper.reconcile(name);
  return { name, stepper };
}

test("deleting a CRD with the name of a built-in resource deletes no built-in objects", async () => {
  await api.add(networkPolicies, { metadata: { name: "deny" }, spec: { podSelector: {} } });
  const { name, stepper } = await establish(networkPolicies);
  await api.client.delete(customResourceDefinitions, { name });
  await stepper.reconcile(name);
  expect(await api.names(networkPolicies)).toEqual(["deny"]);
  await expect(api.get(customResourceDefinitions, name)).rejects.toThrow("not found");
});

test("the cleanup of a CRD bypasses its operator's webhook, and backs off while finalizers remain", async () => {
  const { name, stepper } = await establish(things);
  await api.add(things, { metadata: { name: "a", finalizers: ["example.com/hold"] } });
  await api.add(validatingWebhookConfigurations, {
    metadata: { name: "gone" },
    webhooks: [
      {
        name: "gone.example.com",
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
        clientConfig: { service: { namespace: "default", name: "gone" } },
        rules: [{ operations: ["DELETE"], apiGroups: [things.group], apiVersions: ["*"], resources: ["*"] }],
      },
    ],
  });
  await api.client.delete(customResourceDefinitions, { name });
  expect(await stepper.reconcile(name)).toEqual({ requeueAfterMs: 500 });
  expect(await api.names(things)).toEqual(["a (terminating)"]);
  await expect(api.client.raw("/apis/example.com/v1/things", { method: "DELETE" })).rejects.toThrow("webhook");
  await stepper.world.advance(60_000);
  expect(await stepper.reconcile(name)).toEqual({ requeueAfterMs: 5_000 });
});

test("a custom resource without replicas can be scaled", async () => {
  await establish(things);
  await api.add(things, { metadata: { name: "a" } });
  const scale = (spec: object) =>
    api.cluster.api.call("PATCH", "/apis/example.com/v1/namespaces/default/things/a/scale", { spec }, mergePatch);
  expect([(await scale({})).code, (await scale({ replicas: 0 })).code]).toEqual([400, 200]);
  expect(await api.get(things, "a")).toMatchObject({ spec: { size: 0 } });
});

test("a kubelet CSR is requeued, because its requester may be authorized later", async () => {
  const subject: Subject = [{ O: ["system:nodes"] }, { CN: ["system:node:n1"] }];
  await api.add(
    certificateSigningRequests,
    await newCsr({ name: "a", subject, signer: "kube-apiserver-client-kubelet" }),
  );
  const stepper = new ControllerStepper(api, certificateApprover);
  stepper.intercept = (line) => line === "POST subjectaccessreviews" && Response.json({ status: { allowed: false } });
  expect(await stepper.reconcile("a")).toEqual({ requeueAfterMs: 500 });
  await stepper.world.advance(3_600_000);
  expect(await stepper.reconcile("a")).toEqual({ requeueAfterMs: 300_000 });
});

test("the root CA ConfigMap's description annotation is restored", async () => {
  await api.add(configMaps, { metadata: { name: "kube-root-ca.crt" }, data: { "ca.crt": "ca" } });
  await new ControllerStepper(api, rootCaPublisher, { rootCa: "ca" }).reconcile("default");
  expect((await api.get(configMaps, "kube-root-ca.crt")).metadata.annotations).toContainKey(
    "kubernetes.io/description",
  );
});

test("aggregated ClusterRole rules follow selector order", () => {
  const parts = ["a", "b"].map((name) => ({
    metadata: liveMeta({ name, labels: { name } }),
    rules: [{ verbs: [name] }],
  }));
  const clusterRoleSelectors = ["b", "a"].map((name) => ({ matchLabels: { name } }));
  expect(
    planAggregatedRules({ metadata: liveMeta({ name: "all" }), aggregationRule: { clusterRoleSelectors } }, parts),
  ).toEqual([{ verbs: ["b"] }, { verbs: ["a"] }]);
});
