/** Custom resources, and kubun's own kinds and annotations. */
import { expect } from "bun:test";
import type { KubeObject } from "#api/index.ts";
import { isSince, type Site, tinyImage, until, webhookUrl } from "../site.ts";
import { claimOf, defineFeature, objectOf } from "./feature.ts";
import { workloadOf } from "./volumes.ts";

const openAPIV3Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };

/** A conversion must not mistake a user's data for kubun's. */
const widgetSpec = { size: 2, note: "kubun.dev/on-loopback", place: { folder: "a", keeper: "b" } };

export const customResources = defineFeature({
  name: "a custom resource",
  storedIn: "snapshot",
  async create(site) {
    const spec = {
      group: "example.com",
      scope: "Namespaced",
      names: { plural: "widgets", kind: "Widget" },
      versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema } }],
    };
    await site.apply(
      "default",
      objectOf("apiextensions.k8s.io/v1", "CustomResourceDefinition", "widgets.example.com", { spec }),
    );
    const widget = objectOf("example.com/v1", "Widget", "a", { spec: widgetSpec });
    await until("the widget is created", () => site.apply("default", widget).then(() => true));
  },
  async check(site) {
    expect((await until("widgets are served", () => site.json<{ spec: object }>("get widget a"))).spec).toEqual(
      widgetSpec,
    );
  },
});

const poolSpec = {
  minNodes: 0,
  maxNodes: 0,
  price: 0.02,
  labels: { disk: "ssd" },
  capacity: { cpu: "4", memory: "7Gi" },
  provider: { command: { name: "my-cloud", args: ["cx32"] } },
};

export const nodePools = defineFeature({
  name: "a NodePool",
  storedIn: "snapshot",
  create: (site) => site.apply("default", objectOf("kubun.dev/v1alpha1", "NodePool", "small", { spec: poolSpec })),
  async check(site) {
    expect(await site.json("get nodepool small")).toMatchObject({ spec: poolSpec });
  },
});

export const alertReceivers = defineFeature({
  name: "an alert receiver",
  since: "3dbbe6f3",
  storedIn: "snapshot",
  create: (site) =>
    site.agent(`alert add phone ${webhookUrl}/topic --format ntfy --min-severity critical`).then(() => {}),
  async check(site) {
    expect(await site.agent("alert list")).toMatch(/^phone +ntfy +critical/im);
    site.webhookCalls.length = 0;
    await site.agent("alert test phone");
    expect(site.webhookCalls).toContain("/topic");
  },
});

/** Annotations of all commits, by object. */
const annotations = {
  "deployment/careful": {
    "kubun.dev/auto-rollback": "true",
    "kubun.dev/canary": "10%,50%",
    "kubun.dev/observe-for": "5m",
    "kubun.dev/max-error-rate": "1%",
    "kubun.dev/restart-on-change": "true",
    "kubun.dev/replace-before-eviction": "true",
  },
  "ingress/careful": { "kubun.dev/max-body-size": "1Mi", "kubun.dev/timeout": "90s" },
};

async function annotationsOf(site: Site, object: string) {
  return (await site.json<KubeObject>(`get ${object}`)).metadata.annotations;
}

export const rolloutSettings = defineFeature({
  name: "the settings for rollouts, routes, fencing and scaling to zero",
  storedIn: "snapshot",
  async create(site) {
    const deployment = workloadOf(
      "Deployment",
      "careful",
      { containers: [{ name: "web", image: tinyImage }] },
      { replicas: 0 },
    );
    const backend = { service: { name: "careful", port: { number: 80 } } };
    const rules = [{ host: "careful.localhost", http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }];
    const metric = {
      describedObject: { apiVersion: "v1", kind: "Service", name: "careful" },
      metric: { name: "kubun-requests-per-second" },
      target: { type: "AverageValue", averageValue: "200" },
    };
    const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "careful" };
    await site.apply(
      "default",
      deployment,
      objectOf("v1", "Service", "careful", { spec: { selector: { app: "careful" }, ports: [{ port: 80 }] } }),
      objectOf("networking.k8s.io/v1", "Ingress", "careful", { spec: { rules } }),
      objectOf("autoscaling/v2", "HorizontalPodAutoscaler", "careful", {
        spec: { scaleTargetRef, minReplicas: 0, maxReplicas: 3, metrics: [{ type: "Object", object: metric }] },
      }),
    );
    const fence = { spec: { template: { metadata: { annotations: { "kubun.dev/fence-after": "30s" } } } } };
    await site.agent("patch deployment careful -p", JSON.stringify(fence));
    for (const [object, values] of Object.entries(annotations))
      await site.agent(`annotate ${object}`, ...Object.entries(values).map((pair) => pair.join("=")));
    return fence;
  },
  async check(site, fence) {
    for (const [object, values] of Object.entries(annotations))
      expect(await annotationsOf(site, object)).toMatchObject(values);
    expect(await site.json("get deployment careful")).toMatchObject(fence);
    expect(await site.json("get hpa careful")).toMatchObject({ spec: { minReplicas: 0 } });
  },
});

/** Documented annotations that have had another name, before commit 3df04795. */
const renamedAnnotations = [
  { object: "service/named", before: "on-loopback", now: "publish-on-loopback", value: "true" },
  { object: "service/named", before: "ready-first", now: "prefer-ready-endpoints", value: "true" },
  { object: "service/named", before: "auth-for", now: "allow-auth-from", value: "shop" },
  { object: "service/named", before: "aliases", now: "aliases", value: "my_db" },
  { object: "ingressclass/kubun", before: "also-serves", now: "class-aliases", value: "nginx" },
  { object: "ingressclass/kubun", before: "yields-to", now: "yield-ports-to", value: "traefik/traefik" },
];

export const renamedSettings = defineFeature({
  name: "annotations that have been renamed or removed",
  since: "3dbbe6f3",
  storedIn: "snapshot",
  async create(site) {
    const spec = { selector: { app: "careful" }, ports: [{ port: 8080 }] };
    await site.apply("default", objectOf("v1", "Service", "named", { spec }));
    for (const { object, before, now, value } of renamedAnnotations)
      await site.agent(`annotate ${object} kubun.dev/${isSince(site.old, "3df04795") ? now : before}=${value}`);
    const failover = isSince(site.old, "6773f193") ? {} : { "local.kubun.dev/failover-after": "5m" };
    await site.apply(
      "default",
      claimOf("spare", {}, { annotations: { ...failover, "local.kubun.dev/freeze-timeout": "1m" } }),
    );
  },
  async check(site) {
    for (const { object, now, value } of renamedAnnotations)
      expect(await annotationsOf(site, object)).toMatchObject({ [`kubun.dev/${now}`]: value });
    expect(await annotationsOf(site, "pvc/spare")).toMatchObject({ "local.kubun.dev/freeze-timeout": "1m" });
  },
});
