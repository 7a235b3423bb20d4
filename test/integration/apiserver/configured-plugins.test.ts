/** Admission plugins that have a configuration, or are off by default. */
import { expect, test } from "bun:test";
import type { PluginConfiguration } from "#apiserver/admission/plugin.ts";
import { createSystemWorld, systemClock } from "#lib/base/io.ts";
import { startAuditedServer } from "./audit-harness.ts";
import { deployment, defaultDeploymentsPath, mergePatch, pod, defaultPodsPath, serviceAccount } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";
import { startReviewWebhook } from "./review-webhook.ts";

const events = "/api/v1/namespaces/default/events";
const event = (name: string, more: object = {}) => ({
  metadata: { name },
  involvedObject: { kind: "Pod", namespace: "default", name: "p" },
  source: { component: "kubelet" },
  ...more,
});

type Configuration = readonly [document: unknown, reviewServer?: PluginConfiguration["reviewServer"]];

/** Returns server settings that enable these plugins. `undefined` means no configuration. */
function plugins(configured: Readonly<Record<string, Configuration | undefined>>) {
  const none = () => Promise.reject(new Error("no kubeconfig in this test"));
  const configurations = Object.entries(configured).flatMap(([name, given]) =>
    given ? [[name, { document: given[0], reviewServer: given[1] ?? none, readManifests: none }] as const] : [],
  );
  return { admission: { enable: Object.keys(configured), disable: [], configurations: new Map(configurations) } };
}

async function withAccount(api: TestServer): Promise<void> {
  expect((await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount)).code).toBe(201);
}

/** The clock is frozen, so that buckets do not refill on a busy machine. */
const rateLimit = (...limits: readonly object[]) => ({
  world: { ...createSystemWorld({ level: "error" }), clock: { ...systemClock, monotonicMs: () => 0 } },
  ...plugins({
    EventRateLimit: [{ apiVersion: "eventratelimit.admission.k8s.io/v1alpha1", kind: "Configuration", limits }],
  }),
});

test.each([
  ["Server", {}, {}],
  ["Namespace", {}, { namespace: "kube-system" }],
  ["User", {}, { user: "bob" }],
  ["SourceAndObject", { source: { component: "scheduler" } }, { source: { component: "other" } }],
])(
  "EventRateLimit limits by %s",
  async (type, _more, other: { namespace?: string; user?: string; source?: object }) => {
    await using api = await startServer(rateLimit({ type, qps: 1, burst: 3, cacheSize: 10 }));
    const create = async (name: string, { namespace = "default", user, source }: typeof other = {}) => {
      const involvedObject = { kind: "Pod", namespace, name: "p" };
      const as = { user: { username: user ?? "jane", groups: ["system:masters"] } };
      const object = event(name, { involvedObject, ...(source ? { source } : {}) });
      return api.call("POST", `/api/v1/namespaces/${namespace}/events`, object, as);
    };
    const codes = [];
    for (let index = 0; index < 20; index++) codes.push((await create(`e${index}`)).code);
    expect(codes.slice(0, 4)).toEqual([201, 201, 201, 429]);
    const { body } = await create("last");
    expect(body).toMatchObject({ reason: "TooManyRequests", message: expect.stringContaining(`on type ${type}`) });
    expect((await create("of-others", other)).code).toBe(type === "Server" ? 429 : 201);
  },
);

test("EventRateLimit applies to events.k8s.io and updates, but not to dry runs or other kinds", async () => {
  await using api = await startServer(rateLimit({ type: "Namespace", qps: 1, burst: 1 }));
  expect((await api.call("POST", events, event("a"))).code).toBe(201);
  const now = "2026-12-22T08:00:00.000000Z";
  const fresh = {
    metadata: { name: "new" },
    eventTime: now,
    reportingController: "c",
    reportingInstance: "i",
    action: "A",
    reason: "R",
    type: "Normal",
  };
  expect((await api.call("POST", "/apis/events.k8s.io/v1/namespaces/default/events", fresh)).code).toBe(429);
  expect((await api.call("PATCH", `${events}/a`, { count: 2 }, mergePatch)).code).toBe(429);
  expect((await api.call("POST", `${events}?dryRun=All`, event("dry"))).code).toBe(201);
  expect((await api.call("POST", defaultDeploymentsPath, deployment("app"))).code).toBe(201);
});

test.each([
  [plugins({ EventRateLimit: undefined }), "the admission plugin EventRateLimit needs a configuration"],
  [rateLimit(), "limits in body should have at least 1 items"],
  [rateLimit({ type: "Pod", qps: 1, burst: 1 }), 'limits[0].type: Unsupported value: "Pod"'],
  [rateLimit({ type: "User", qps: 0, burst: 0 }), "limits[0].burst: Invalid value: 0: must be positive"],
  [plugins({ ImagePolicyWebhook: undefined }), "the admission plugin ImagePolicyWebhook needs a configuration"],
  [plugins({ ImagePolicyWebhook: [{ imagePolicy: { kubeConfigFile: "x" } }] }), "no kubeconfig in this test"],
  [plugins({ AlwaysPullImages: [{}] }), "the admission plugin AlwaysPullImages has no configuration"],
  [plugins({ PodSecurity: [{}] }), "PodSecurity: expected apiVersion: pod-security.admission.config.k8s.io/v1"],
])("an invalid admission configuration fails startup", async (settings, message) => {
  await expect(startServer(settings)).rejects.toThrow(message);
});

test("AlwaysPullImages sets imagePullPolicy on every container of a new pod", async () => {
  await using api = await startServer(plugins({ AlwaysPullImages: undefined }));
  await withAccount(api);
  const { body } = await api.call(
    "POST",
    defaultPodsPath,
    pod("p", {
      initContainers: [{ name: "i", image: "x:1", imagePullPolicy: "Never" }],
      containers: [{ name: "c", image: "x:1", imagePullPolicy: "IfNotPresent" }],
      volumes: [{ name: "v", image: { reference: "x:1", pullPolicy: "Never" } }],
    }),
  );
  const { initContainers, containers, volumes } = body.spec;
  const policies = [initContainers[0].imagePullPolicy, containers[0].imagePullPolicy, volumes[0].image.pullPolicy];
  expect(policies).toEqual(["Always", "Always", "Always"]);
  const { code } = await api.call("PATCH", `${defaultPodsPath}/p`, { metadata: { labels: { a: "b" } } }, mergePatch);
  expect(code).toBe(200);
});

const imagePolicy = (webhook: Awaited<ReturnType<typeof startReviewWebhook>>, more: object = {}) =>
  plugins({
    ImagePolicyWebhook: [
      { imagePolicy: { kubeConfigFile: "policy.kubeconfig", retryBackoff: 1, ...more } },
      () => Promise.resolve(webhook.server),
    ],
  });

test("ImagePolicyWebhook sends a pod's images to its backend for review", async () => {
  using webhook = await startReviewWebhook(({ containers }) => ({
    allowed: containers.every(({ image }: { image: string }) => image.startsWith("good/")),
    reason: "not signed",
  }));
  await using api = await startServer(imagePolicy(webhook));
  await withAccount(api);
  const create = (name: string, image: string) =>
    api.call("POST", defaultPodsPath, {
      ...pod(name, { containers: [{ name: "c", image }] }),
      metadata: { name, annotations: { "ticket.image-policy.k8s.io/break-glass": "42", other: "x" } },
    });
  expect((await create("a", "good/x")).code).toBe(201);
  expect((await create("b", "good/x")).code).toBe(201);
  const { code, body } = await create("c", "bad/x");
  expect([code, body.message]).toEqual([
    403,
    'pods "c" is forbidden: image policy webhook backend denied one or more images: not signed',
  ]);
  const annotations = { "ticket.image-policy.k8s.io/break-glass": "42" };
  expect(webhook.asked).toEqual([
    { containers: [{ image: "good/x" }], annotations, namespace: "default" },
    { containers: [{ image: "bad/x" }], annotations, namespace: "default" },
  ]);
  const change = { spec: { containers: [{ name: "c", image: "bad/x" }] } };
  expect((await api.call("PATCH", `${defaultPodsPath}/a`, change, mergePatch)).code).toBe(403);
  expect((await api.call("PATCH", `${defaultPodsPath}/a`, { metadata: { labels: { a: "b" } } }, mergePatch)).code).toBe(
    200,
  );
});

test("ImagePolicyWebhook applies defaultAllow when its backend fails", async () => {
  using webhook = await startReviewWebhook(() => new Response("down", { status: 500 }));
  for (const [defaultAllow, expected] of [
    [false, 403],
    [true, 201],
  ] as const) {
    await using api = await startServer(imagePolicy(webhook, { defaultAllow }));
    await withAccount(api);
    expect((await api.call("POST", defaultPodsPath, pod("p"))).code).toBe(expected);
  }
});

const podSecurity = (defaults: object, exemptions: object = {}) =>
  plugins({
    PodSecurity: [
      {
        apiVersion: "pod-security.admission.config.k8s.io/v1",
        kind: "PodSecurityConfiguration",
        defaults,
        exemptions,
      },
    ],
  });

test("PodSecurity applies default levels to unlabeled namespaces, and honors exemptions", async () => {
  await using api = await startAuditedServer(
    { rules: [{ level: "Metadata", verbs: ["create"] }], omitStages: ["RequestReceived"] },
    podSecurity({ enforce: "baseline", audit: "restricted" }, { usernames: ["admin"], runtimeClasses: ["vm"] }),
  );
  await withAccount(api);
  await api.call("POST", "/apis/node.k8s.io/v1/runtimeclasses", { metadata: { name: "vm" }, handler: "vm" });
  const create = async (name: string, spec: object, username = "jane") => {
    api.events();
    const as = { user: { username, groups: ["system:masters"] } };
    const { code } = await api.call("POST", defaultPodsPath, pod(name, spec), as);
    const { annotations } = api.events()[0];
    return { code, annotations };
  };
  const violations = expect.stringContaining('would violate PodSecurity "restricted:latest"');
  expect(await create("a", { hostNetwork: true })).toMatchObject({ code: 403 });
  expect(await create("b", {})).toMatchObject({
    code: 201,
    annotations: { "pod-security.kubernetes.io/audit-violations": violations },
  });
  expect(await create("c", { hostNetwork: true }, "admin")).toMatchObject({
    code: 201,
    annotations: { "pod-security.kubernetes.io/exempt": "user" },
  });
  expect(await create("d", { hostNetwork: true, runtimeClassName: "vm" })).toMatchObject({
    code: 201,
    annotations: { "pod-security.kubernetes.io/exempt": "runtimeClass" },
  });
  const privileged = { metadata: { labels: { "pod-security.kubernetes.io/enforce": "privileged" } } };
  await api.call("PATCH", "/api/v1/namespaces/default", privileged, mergePatch);
  expect(await create("e", { hostNetwork: true })).toMatchObject({ code: 201 });
});
