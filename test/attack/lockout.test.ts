/**
 * Objects that block the API requests needed to fix them. Each test covers a symptom and its recovery procedure from
 * docs/guides/troubleshooting.md. The administrator is in `system:masters`.
 */
import { describe, expect, test } from "bun:test";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import {
  configMap,
  defaultConfigMapsPath,
  mergePatch,
  pod,
  defaultPodsPath,
} from "../integration/apiserver/fixtures.ts";
import { type TestResponse, startServer, type TestServer } from "../integration/apiserver/harness.ts";

const admission = "/apis/admissionregistration.k8s.io/v1";
const services = "/apis/apiregistration.k8s.io/v1/apiservices";
const rbac = "/apis/rbac.authorization.k8s.io/v1";
const flows = "/apis/flowcontrol.apiserver.k8s.io/v1";
const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

const outcome = ({ code, body }: TestResponse): unknown => (code < 300 ? code : [code, body.reason]);

async function must(
  api: TestServer,
  method: string,
  path: string,
  body?: unknown,
  options = {},
): Promise<TestResponse> {
  const answer = await api.call(method, path, body, options);
  expect([path, answer.code < 300 ? "" : answer.text]).toEqual([path, ""]);
  return answer;
}

const everything = { operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*/*"] };
/** Nothing listens on this port. */
const dead = { url: "https://127.0.0.1:1/" };
const webhook = {
  name: "all.example.com",
  clientConfig: dead,
  rules: [everything],
  failurePolicy: "Fail",
  sideEffects: "None",
  admissionReviewVersions: ["v1"],
};

describe("admission", () => {
  test.each(["validatingwebhookconfigurations", "mutatingwebhookconfigurations"])(
    "match-all %s with an unresponsive backend can be deleted",
    async (plural) => {
      await using api = await startServer();
      await must(api, "POST", `${admission}/${plural}`, { metadata: { name: "all" }, webhooks: [webhook] });
      expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("x")))).toEqual([500, "InternalError"]);
      const lease = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
      expect(outcome(await api.call("POST", lease, { metadata: { name: "x" } }))).toEqual([500, "InternalError"]);
      await must(api, "DELETE", `${admission}/${plural}/all`);
      await must(api, "POST", defaultConfigMapsPath, configMap("x"));
    },
  );

  test("webhooks can be disabled by a flag", async () => {
    const storage = createMemoryStorage(createSystemWorld({ level: "error" }));
    const plugins = ["ValidatingAdmissionWebhook", "MutatingAdmissionWebhook", "ValidatingAdmissionPolicy"];
    const api = await startServer({ storage });
    await must(api, "POST", `${admission}/validatingwebhookconfigurations`, {
      metadata: { name: "all" },
      webhooks: [webhook],
    });
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("x")))).toEqual([500, "InternalError"]);
    await api.server.close();
    await using again = await startServer({
      storage,
      admission: { enable: [], disable: [...plugins, "MutatingAdmissionPolicy"] },
    });
    await must(again, "POST", defaultConfigMapsPath, configMap("x"));
  });

  test("a deny-all policy and its binding can be deleted", async () => {
    await using api = await startServer();
    const spec = {
      matchConstraints: { resourceRules: [everything] },
      validations: [{ expression: "false", message: "no" }],
    };
    const refusing = async () => {
      await must(api, "POST", `${admission}/validatingadmissionpolicies`, { metadata: { name: "all" }, spec });
      await must(api, "POST", `${admission}/validatingadmissionpolicybindings`, {
        metadata: { name: "all" },
        spec: { policyName: "all", validationActions: ["Deny"] },
      });
      expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("x")))).toEqual([422, "Invalid"]);
    };
    await refusing();
    await must(api, "DELETE", `${admission}/validatingadmissionpolicybindings/all`);
    await must(api, "POST", defaultConfigMapsPath, configMap("x"));
    await must(api, "DELETE", `${admission}/validatingadmissionpolicies/all`);
    await refusing();
    await must(api, "DELETE", `${admission}/validatingadmissionpolicies/all`);
    await must(api, "POST", defaultConfigMapsPath, configMap("y"));
  });

  test("a mutating policy that invalidates every object can be deleted", async () => {
    await using api = await startServer();
    const expression = 'Object{metadata: Object.metadata{labels: {"a b": "c"}}}';
    await must(api, "POST", `${admission}/mutatingadmissionpolicies`, {
      metadata: { name: "all" },
      spec: {
        matchConstraints: { resourceRules: [{ ...everything, operations: ["CREATE", "UPDATE"] }] },
        mutations: [{ patchType: "ApplyConfiguration", applyConfiguration: { expression } }],
        reinvocationPolicy: "Never",
      },
    });
    await must(api, "POST", `${admission}/mutatingadmissionpolicybindings`, {
      metadata: { name: "all" },
      spec: { policyName: "all" },
    });
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("x")))).toEqual([422, "Invalid"]);
    await must(api, "DELETE", `${admission}/mutatingadmissionpolicybindings/all`);
    await must(api, "POST", defaultConfigMapsPath, configMap("x"));
  });
});

describe("extension API servers", () => {
  const taking = (group: string, version: string) => ({
    metadata: { name: `${version}.${group}` },
    spec: {
      group,
      version,
      groupPriorityMinimum: 1000,
      versionPriority: 15,
      insecureSkipTLSVerify: true,
      service: { name: "none", namespace: "default" },
    },
  });

  test.each([
    ["", "v1"],
    ["apps", "v1"],
    ["admissionregistration.k8s.io", "v1"],
    ["rbac.authorization.k8s.io", "v1"],
    ["apiregistration.k8s.io", "v1"],
  ])("cannot take over the built-in API group %p", async (group, version) => {
    await using api = await startServer();
    const { metadata, spec } = taking(group, version);
    const created = await api.call("POST", services, { metadata, spec });
    expect(outcome(created)).toEqual([422, "Invalid"]);
    expect(created.body.message).toContain("is served by the API server itself");
  });

  test("that do not answer block only their own groups", async () => {
    await using api = await startServer();
    await must(api, "POST", services, taking("example.com", "v1"));
    expect((await api.call("GET", "/apis/example.com/v1/things")).code).toBe(503);
    await must(api, "GET", "/apis");
    await must(api, "POST", defaultConfigMapsPath, configMap("x"));
    await must(api, "DELETE", `${services}/v1.example.com`);
    expect((await api.call("GET", "/apis/example.com/v1/things")).code).toBe(404);
  });
});

describe("flow control", () => {
  const nobody = { type: "Limited", limited: { nominalConcurrencyShares: 0, limitResponse: { type: "Reject" } } };

  test("a priority level without seats does not block the administrator", async () => {
    await using api = await startServer({ limits: { inFlightMax: 1 } });
    await must(api, "POST", `${flows}/prioritylevelconfigurations`, { metadata: { name: "none" }, spec: nobody });
    const subjects = [
      { kind: "Group", group: { name: "*" } },
      { kind: "User", user: { name: "*" } },
    ];
    const rule = { verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: ["*"], clusterScope: true };
    const spec = {
      priorityLevelConfiguration: { name: "none" },
      matchingPrecedence: 2,
      rules: [{ subjects, resourceRules: [rule], nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }] }],
    };
    await must(api, "POST", `${flows}/flowschemas`, { metadata: { name: "all" }, spec });
    const first = { metadata: { name: "a" }, spec: { ...spec, matchingPrecedence: 1 } };
    expect(outcome(await api.call("POST", `${flows}/flowschemas`, first))).toEqual([422, "Invalid"]);
    await must(api, "GET", defaultConfigMapsPath);
    await must(api, "DELETE", `${flows}/flowschemas/all`);
  });

  test.each([
    ["flowschemas", "exempt"],
    ["flowschemas", "catch-all"],
    ["prioritylevelconfigurations", "exempt"],
    ["prioritylevelconfigurations", "catch-all"],
  ])("the mandatory %s %s rejects spec changes, and deleting it blocks no request", async (plural, name) => {
    await using api = await startServer();
    const path = `${flows}/${plural}/${name}`;
    const change =
      plural === "flowschemas" ? { spec: { priorityLevelConfiguration: { name: "none" } } } : { spec: nobody };
    expect(outcome(await api.call("PATCH", path, change, mergePatch))).toEqual([422, "Invalid"]);
    await must(api, "DELETE", path);
    await must(api, "GET", defaultConfigMapsPath);
  });
});

describe("permissions", () => {
  test("deleted bootstrap roles are restored on restart, and administrators do not depend on them", async () => {
    const storage = createMemoryStorage(createSystemWorld({ level: "error" }));
    const api = await startServer({ storage });
    for (const kind of ["clusterrolebindings", "clusterroles", "rolebindings", "roles"]) {
      const { body } = await must(api, "GET", `${rbac}/${kind}`);
      for (const { metadata } of body.items as { metadata: { name: string; namespace?: string } }[]) {
        const within = metadata.namespace ? `/namespaces/${metadata.namespace}` : "";
        await must(api, "DELETE", `${rbac}${within}/${kind}/${encodeURIComponent(metadata.name)}`);
      }
    }
    expect((await must(api, "GET", `${rbac}/clusterroles`)).body.items).toEqual([]);
    await must(api, "POST", defaultConfigMapsPath, configMap("x"));
    await api.server.close();
    await using again = await startServer({ storage });
    await must(again, "GET", `${rbac}/clusterroles/cluster-admin`);
    await must(again, "GET", `${rbac}/clusterrolebindings/cluster-admin`);
  });
});

describe("quotas and defaults", () => {
  test("a quota that allows nothing can be deleted", async () => {
    await using api = await startServer();
    const quotas = "/api/v1/namespaces/default/resourcequotas";
    const hard = { "count/configmaps": "0" };
    await must(api, "POST", quotas, { metadata: { name: "none" }, spec: { hard } });
    // Simulate the quota controller.
    await must(api, "PATCH", `${quotas}/none/status`, { status: { hard, used: hard } }, mergePatch);
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("x")))).toEqual([403, "Forbidden"]);
    await must(api, "DELETE", `${quotas}/none`);
    await must(api, "POST", defaultConfigMapsPath, configMap("x"));
  });

  test("an unsatisfiable LimitRange can be deleted", async () => {
    await using api = await startServer({ admitsPods: true });
    const ranges = "/api/v1/namespaces/default/limitranges";
    const limits = [{ type: "Container", min: { cpu: "1000" }, max: { cpu: "1000" } }];
    await must(api, "POST", ranges, { metadata: { name: "none" }, spec: { limits } });
    const small = pod("x", { containers: [{ name: "c", image: "x", resources: { requests: { cpu: "1" } } }] });
    expect(outcome(await api.call("POST", defaultPodsPath, small))).toEqual([403, "Forbidden"]);
    await must(api, "DELETE", `${ranges}/none`);
    await must(api, "POST", defaultPodsPath, small);
  });

  test("a misconfigured default PriorityClass can be deleted", async () => {
    await using api = await startServer({ admitsPods: true });
    const classes = "/apis/scheduling.k8s.io/v1/priorityclasses";
    await must(api, "POST", classes, { metadata: { name: "low" }, value: -1_000_000, globalDefault: true });
    expect((await must(api, "POST", defaultPodsPath, pod("x"))).body.spec.priority).toBe(-1_000_000);
    await must(api, "DELETE", `${classes}/low`);
    expect((await must(api, "POST", defaultPodsPath, pod("y"))).body.spec.priority).toBe(0);
  });
});

describe("stuck deletions", () => {
  test("a namespace can be finalized by hand", async () => {
    await using api = await startServer();
    await must(api, "POST", "/api/v1/namespaces", { metadata: { name: "stuck" } });
    await must(api, "DELETE", "/api/v1/namespaces/stuck");
    const { body } = await must(api, "GET", "/api/v1/namespaces/stuck");
    expect(body.status.phase).toBe("Terminating");
    await must(api, "PUT", "/api/v1/namespaces/stuck/finalize", { ...body, spec: { finalizers: [] } });
    expect((await api.call("GET", "/api/v1/namespaces/stuck")).code).toBe(404);
  });

  test("finalizers of an object can be removed", async () => {
    await using api = await startServer();
    await must(api, "POST", defaultConfigMapsPath, configMap("x", { finalizers: ["example.com/gone"] }));
    await must(api, "DELETE", `${defaultConfigMapsPath}/x`);
    await must(api, "PATCH", `${defaultConfigMapsPath}/x`, { metadata: { finalizers: null } }, mergePatch);
    expect((await api.call("GET", `${defaultConfigMapsPath}/x`)).code).toBe(404);
  });

  test("custom resources are readable again once an unresponsive conversion webhook is removed", async () => {
    await using api = await startServer();
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    const version = (name: string, storage: boolean) => ({ name, served: true, storage, schema });
    const names = { plural: "things", kind: "Thing", singular: "thing", listKind: "ThingList" };
    const spec = {
      group: "example.com",
      scope: "Namespaced",
      names,
      versions: [version("v1", true), version("v2", false)],
    };
    const definition = `${definitions}/things.example.com`;
    await must(api, "POST", definitions, { metadata: { name: "things.example.com" }, spec });
    const { body } = await must(api, "GET", definition);
    const conditions = ["NamesAccepted", "Established"].map((type) => ({
      type,
      status: "True",
      reason: "x",
      message: "",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    }));
    body.status = { ...body.status, conditions, acceptedNames: names, storedVersions: ["v1"] };
    await must(api, "PUT", `${definition}/status`, body);
    const things = (name: string) => `/apis/example.com/${name}/namespaces/default/things`;
    await must(api, "POST", things("v1"), { apiVersion: "example.com/v1", kind: "Thing", metadata: { name: "x" } });
    const conversion = {
      strategy: "Webhook",
      webhook: { clientConfig: dead, conversionReviewVersions: ["v1"] },
    };
    await must(api, "PATCH", definition, { spec: { conversion } }, mergePatch);
    expect((await api.call("GET", things("v2"))).code).toBe(500);
    await must(api, "POST", defaultConfigMapsPath, configMap("x"));
    const none = { spec: { conversion: { strategy: "None", webhook: null } } };
    await must(api, "PATCH", definition, none, mergePatch);
    expect((await must(api, "GET", things("v2"))).body.items).toHaveLength(1);
  });
});
