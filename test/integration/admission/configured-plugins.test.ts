/** The plugins that need a section in the admission configuration file, and static manifests. */
import { describe, expect, test } from "bun:test";
import { kinds } from "#api/index.ts";
import { StaticManifestDirectories } from "#apiserver/admission/static/directories.ts";
import { parseManifests } from "#apiserver/admission/static/manifests.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { admitted, startPlugin, type AdmissionTestRequest } from "./harness.ts";

describe("EventRateLimit", () => {
  const withLimits = (limits: unknown) =>
    startPlugin("EventRateLimit", {
      configuration: {
        document: { apiVersion: "eventratelimit.admission.k8s.io/v1alpha1", kind: "Configuration", limits },
      },
    });
  const limit = (type: string, changes: object = {}) => ({ type, qps: 1, burst: 1, ...changes });
  const target = { kind: "Pod", namespace: "shop", name: "web", uid: "1", apiVersion: "v1" };
  const event = { definition: kinds.events, object: { source: { component: "c", host: "h" }, involvedObject: target } };
  const sameEvent = {
    definition: kinds.newEvents,
    object: { reportingController: "c", deprecatedSource: { host: "h" }, regarding: target },
    old: {},
  };

  test.each<[string, string, AdmissionTestRequest]>([
    ["Server", "", { dryRun: true }],
    ["Server", "", { definition: kinds.pods }],
    ["Namespace", "shop", { namespace: "other" }],
    ["User", "jane", { user: { username: "bob", groups: [] } }],
    ["SourceAndObject", "c/h/Pod/shop/web/1/v1", { object: {} }],
  ])("of type %s limits only the events with the key %p (%#)", async (type, key, other) => {
    const { review, world } = await withLimits([limit(type)]);
    expect((await review(event)).verdict).toBe(admitted);
    expect((await review({ ...event, ...other })).verdict).toBe(admitted);
    expect((await review(sameEvent)).verdict).toBe(`429 limit reached on type ${type} for key ${key}`);
    await world.advance(1_000);
    expect((await review(event)).verdict).toBe(admitted);
  });

  test("tracks only cacheSize keys", async () => {
    const { review } = await withLimits([limit("Namespace", { cacheSize: 1 })]);
    for (const namespace of ["a", "b", "c", "a"])
      expect((await review({ ...event, namespace })).verdict).toBe(admitted);
  });

  test("counts a rejected event against every limit", async () => {
    const { review } = await withLimits([limit("User"), limit("Namespace", { burst: 2 })]);
    await review(event);
    await review(event);
    expect((await review(event)).verdict).toEndWith("for key jane, limit reached on type Namespace for key shop");
  });

  test.each<[unknown, string]>([
    [undefined, "limits: Required"],
    [[], "at least 1"],
    [[limit("a")], "limits[0].type: Unsupported value"],
    [[limit("User", { qps: 0 })], "limits[0].qps: Invalid value: 0: must be positive"],
    [[limit("User", { burst: 0 })], "limits[0].burst: Invalid value: 0: must be positive"],
    [[limit("User", { cacheSize: -1 })], "limits[0].cacheSize: Invalid value: -1: must not be negative"],
    [[{}], "qps: Required"],
    [[limit("User", { qps: 1.5 })], "int"],
  ])("rejects the limits %j", async (limits, why) => {
    await expect(withLimits(limits)).rejects.toThrow(why);
  });
});

describe("ImagePolicyWebhook", () => {
  const type = { apiVersion: "imagepolicy.k8s.io/v1alpha1", kind: "ImageReview" };
  const prefix = "imagepolicywebhook.image-policy.k8s.io/";
  const object = { spec: { containers: [{ image: "web" }] } };
  async function answering(response: object, settings: object = {}) {
    const sent: unknown[] = [];
    const plugin = await startPlugin("ImagePolicyWebhook", {
      configuration: { document: { imagePolicy: { kubeConfigFile: "/k", ...settings } } },
      context: {
        async sendReview(_, ...call) {
          sent.push(call);
          return { ...type, ...response };
        },
      },
    });
    return { ...plugin, sent };
  }

  test("sends the images and only the policy annotations, and audits the response", async () => {
    const { review, sent } = await answering({ status: { allowed: true, auditAnnotations: { a: "b", number: 1 } } });
    const annotations = { "a.image-policy.k8s.io/ticket": "1" };
    expect(
      (await review({ object: { ...object, metadata: { annotations: { ...annotations, secret: "s" } } } })).audit,
    ).toEqual({ [`${prefix}a`]: "b" });
    await review({ object, client: undefined });
    expect(sent).toEqual(
      [{ annotations }, {}].map((more) => [
        { ...type, metadata: {}, status: {}, spec: { ...object.spec, namespace: "shop", ...more } },
        { timeoutMs: 30_000, firstPauseMs: 500 },
      ]),
    );
  });

  test.each<[object | undefined, string]>([
    [undefined, ""],
    [{ allowed: "true", reason: 1 }, ""],
    [{ reason: "old" }, ": old"],
  ])("denies on the status %j, even with defaultAllow", async (status, why) => {
    const { review } = await answering({ status }, { defaultAllow: true });
    expect((await review({ object })).verdict).toEndWith(`denied one or more images${why}`);
  });

  test.each(["apiVersion", "kind"])("treats a wrong %s as a failure", async (field) => {
    const response = { [field]: "x", status: { allowed: true } };
    expect((await (await answering(response)).review({ object })).verdict).toContain(
      "has not answered: expected imagepolicy",
    );
    const { review, world } = await answering(response, { defaultAllow: true });
    expect(await review({ object })).toMatchObject({ verdict: admitted, audit: { [`${prefix}failed-open`]: "true" } });
    expect(world.logs).toMatchObject([
      { message: "failed to call the image policy webhook", fields: { error: expect.any(Error) } },
    ]);
  });

  test.each<[boolean, object, number]>([
    [true, {}, 300],
    [false, {}, 30],
    [true, { allowTTL: 7, denyTTL: -1 }, 7],
    [false, { denyTTL: 7 }, 7],
  ])("caches allowed: %p with %j for %d s", async (allowed, settings, seconds) => {
    const { review, world, sent } = await answering({ status: { allowed } }, settings);
    for (const [delayMs, calls] of [
      [0, 1],
      [seconds * 1000 - 1, 1],
      [2, 2],
    ] as const) {
      await world.advance(delayMs);
      await review({ object });
      expect(sent).toHaveLength(calls);
    }
  });

  test.each<[string, unknown]>([
    ["kubeConfigFile", undefined],
    ["kubeConfigFile", ""],
    ["allowTTL", 1801],
    ["denyTTL", -2],
    ["retryBackoff", -1],
    ["defaultAllow", "no"],
  ])("rejects %s: %p", async (field, value) => {
    await expect(answering({}, { [field]: value })).rejects.toThrow(field);
  });
});

describe("static manifests", () => {
  const apiVersion = "admissionregistration.k8s.io/v1";
  const definitions = [
    kinds.validatingAdmissionPolicies,
    kinds.validatingAdmissionPolicyBindings,
    kinds.validatingWebhookConfigurations,
  ];
  const manifest = (kind: string, name: string, content: object) => ({
    apiVersion,
    kind,
    metadata: { name: `${name}.static.k8s.io` },
    ...content,
  });
  const resourceRules = [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"] }];
  const policy = (name: string, spec: object = {}) =>
    manifest("ValidatingAdmissionPolicy", name, {
      spec: { matchConstraints: { resourceRules }, validations: [{ expression: "false" }], ...spec },
    });
  const binding = (spec: object = {}) =>
    manifest("ValidatingAdmissionPolicyBinding", "b", {
      spec: { policyName: "a.static.k8s.io", validationActions: ["Deny"], ...spec },
    });
  const hooks = (...configs: object[]) =>
    manifest("ValidatingWebhookConfiguration", "d", {
      webhooks: configs.map((clientConfig, index) => ({
        name: `h${index}.example.com`,
        clientConfig,
        sideEffects: "None",
        admissionReviewVersions: ["v1"],
      })),
    });
  const files = (...documents: object[]) => documents.map((each) => ({ path: "/m/f", text: JSON.stringify(each) }));

  test("are unpacked from lists, defaulted and sorted", () => {
    const list = {
      apiVersion,
      kind: "ValidatingAdmissionPolicyList",
      items: [{ ...policy("c"), kind: undefined }, policy("a")],
    };
    const objects = parseManifests(files(list, hooks({ url: "https://a" }), binding()), definitions);
    expect(objects.map(({ metadata }) => metadata.name![0])).toEqual(["a", "b", "c", "d"]);
    expect(objects[0]).toMatchObject({ spec: { failurePolicy: "Fail" } });
  });

  test.each<[string, object[]]>([
    ["/m/f: the ValidatingAdmissionPolicy a.static.k8s.io is there twice", [policy("a"), policy("a")]],
    ["which no file has", [binding()]],
    [
      "expected ValidatingAdmissionPolicy or ValidatingAdmissionPolicyBinding or",
      [{ ...policy("a"), apiVersion: "v1" }],
    ],
    ["found List of", [{ apiVersion, kind: "List" }]],
    ['unknown field "items", unknown field "other"', [{ ...policy("a"), items: [], other: 1 }]],
    ['the name "" must end with .static.k8s.io', [{ ...policy("a"), metadata: undefined }]],
    [
      '"a.static.k8s.io" is invalid: spec.validations[0].expression',
      [policy("a", { validations: [{ expression: "1" }] })],
    ],
    ["cannot have spec.paramKind", [policy("a", { paramKind: { apiVersion: "v1", kind: "Secret" } })]],
    ["cannot have spec.paramRef", [binding({ paramRef: { name: "a", parameterNotFoundAction: "Deny" } })]],
    ["cannot have clientConfig.service", [hooks({ url: "https://a" }, { service: { namespace: "a", name: "b" } })]],
  ])("are rejected: %s", (why, documents) => {
    expect(() => parseManifests(files(...documents), definitions)).toThrow(why);
  });

  test("are reloaded when they change, and each error is logged once", async () => {
    const world = createFakeWorld();
    const directories = new StaticManifestDirectories(world);
    const counts: number[] = [];
    let present = files();
    await directories.follow({
      path: "/m",
      definitions,
      read: async () => present,
      onChange: (objects) => counts.push(objects.length),
    });
    for (const next of [files(), files(binding()), files(policy("a")), files(binding())]) {
      present = next;
      await world.advance(20_000);
    }
    directories.close();
    const failure = {
      message: "failed to reload static admission manifests",
      fields: { error: expect.stringContaining("no file") },
    };
    expect(world.logs).toMatchObject([
      failure,
      { message: "reloaded static admission manifests", fields: { path: "/m" } },
      failure,
    ]);
    expect([counts, directories.changes, world.pendingTimers]).toEqual([[0, 1], 2, 0]);
  });

  test.each<[object, string]>([
    [{ staticManifestsDir: "m" }, 'staticManifestsDir: Invalid value: "m": must be an absolute path'],
    [{ kubeConfigFile: "/k" }, "kubeConfigFile: Forbidden: kubun sends no credentials"],
  ])("cannot be configured with %j", async (content, why) => {
    const document = { apiVersion: "apiserver.config.k8s.io/v1", kind: "WebhookAdmissionConfiguration" };
    await startPlugin("MutatingAdmissionWebhook", { configuration: { document } });
    await expect(
      startPlugin("MutatingAdmissionWebhook", { configuration: { document: { ...document, ...content } } }),
    ).rejects.toThrow(why);
  });
});
