/** `/metrics` and `/metrics/slis` of the API server, with the labels that upstream's rules and dashboards read. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { parseMetrics } from "../../support/prometheus.ts";
import { configMap, defaultConfigMapsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

let api: TestServer;

beforeAll(async () => {
  api = await startServer();
});
afterAll(() => api[Symbol.asyncDispose]());

const scrape = async (path = "/metrics") => parseMetrics((await api.call("GET", path)).text);

/** Returns the counted requests as `verb resource scope code`. */
async function requests(): Promise<readonly string[]> {
  const all = (await scrape()).get("apiserver_request_total") ?? [];
  return all.map(({ labels: { verb, resource, scope, code } }) => [verb, resource, scope, code].join(" "));
}

test("request metrics use upstream's verb and scope labels", async () => {
  await api.call("POST", defaultConfigMapsPath, configMap("one"));
  await api.call("GET", `${defaultConfigMapsPath}/one`);
  await api.call("GET", defaultConfigMapsPath);
  await api.call("GET", "/api/v1/configmaps");
  await api.call("DELETE", defaultConfigMapsPath);
  expect(await requests()).toEqual(
    expect.arrayContaining([
      "POST configmaps resource 201",
      "GET configmaps resource 200",
      "LIST configmaps namespace 200",
      "LIST configmaps cluster 200",
      "DELETECOLLECTION configmaps namespace 200",
    ]),
  );
  const buckets = (await scrape()).get("apiserver_request_sli_duration_seconds_bucket") ?? [];
  expect(new Set(buckets.map(({ labels }) => labels["le"]))).toContain("30");
});

test("unauthorized clients cannot add label values or corrupt the metrics output", async () => {
  const before = new Set(await requests());
  for (const path of ["po%22%0Ads", "made-up", "made-up/x/y", "pods/x/made%5Cup"]) {
    const { code } = await api.call("GET", `/api/v1/namespaces/default/${path}`, undefined, { user: null });
    expect(code).toBe(403);
  }
  await api.call("MADE-UP", "/version", undefined, { user: null });
  const added = (await requests()).filter((each) => !before.has(each));
  expect(added.filter((each) => !/^(GET|LIST|OTHER) {2}/.test(each))).toEqual([]);
});

test("/metrics/slis reports the health checks", async () => {
  await api.call("GET", "/readyz/ping");
  const checks = await scrape("/metrics/slis");
  expect(checks.get("kubernetes_healthcheck")).toContainEqual(
    expect.objectContaining({ labels: { name: "informer-sync", type: "readyz" }, value: 1 }),
  );
  expect(checks.get("kubernetes_healthchecks_total")).toContainEqual(
    expect.objectContaining({ type: "counter", labels: { name: "ping", status: "success", type: "readyz" }, value: 2 }),
  );
});

test("cache metrics report bytes per cache name", async () => {
  await api.call("GET", defaultConfigMapsPath, undefined, { user: { username: "jane", groups: [] } });
  const caches = (await scrape()).get("kubun_cache_bytes") ?? [];
  expect(caches.find(({ labels }) => labels["name"] === "rbac-rules")?.value).toBeGreaterThan(0);
});
