/** The built-in kubectl never acts as another user, or on other objects, than kubectl would. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { split } from "shlex";
import { startApiProxy } from "#cli/dashboard/local-server.ts";
import { connectWithKubeconfig } from "#cli/system/kubeconfig.ts";
import { startServer, type TestServer } from "./harness.ts";
import { openKubectl, runAgentIn } from "./kubectl.ts";

const configMaps = "/api/v1/namespaces/default/configmaps";
const marker = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "marker", namespace: "default" } };

const stack = new AsyncDisposableStack();
let api: TestServer;
let directory: string;
let stored: unknown;

beforeAll(async () => {
  api = stack.use(await startServer());
  ({ directory } = stack.use(await openKubectl(api)));
  stored = (await api.call("POST", configMaps, marker)).body;
  writeFileSync(join(directory, "marker.json"), JSON.stringify(marker));
  writeFileSync(join(directory, "typo.json"), JSON.stringify({ ...marker, dta: {} }));
});

afterAll(() => stack.disposeAsync());

/** Runs a command that must leave the marker alone. */
async function runHarmless(line: string, kubeconfig?: string) {
  const result = await runAgentIn(directory, split(line), kubeconfig);
  expect((await api.call("GET", `${configMaps}/marker`)).body).toEqual(stored);
  return result;
}

/** Writes the administrator's kubeconfig with more fields, and returns its path. */
function kubeconfigWith(kind: string, fields: object): string {
  const config = JSON.parse(readFileSync(join(directory, "kubeconfig"), "utf8"));
  Object.assign(config[`${kind}s`][0][kind], fields);
  const path = join(directory, "admin.kubeconfig");
  writeFileSync(path, JSON.stringify(config));
  return path;
}

test.each([
  ["user", { as: "nobody" }, 'User "nobody" cannot delete'],
  ["user", { as: 7 }, "as is not a string"],
  ["user", { "as-groups": ["viewers"] }, "needs a user"],
  ["user", { as: "ann", "as-groups": ["a", "b"] }, "kubectl delete cm marker"],
  ["user", { username: "ann", password: "secret" }, "kubectl delete cm marker"],
  ["user", { exec: { command: "login" } }, "kubectl delete cm marker"],
  ["user", { "client-key": "other.key" }, "both client-key and client-key-data"],
  ["user", { token: "old", tokenFile: "missing" }, "cannot read"],
  ["cluster", { "proxy-url": "socks5://127.0.0.1:1" }, "kubectl delete cm marker"],
  ["cluster", { "insecure-skip-tls-verify": true }, "contradict"],
  ["context", { namespace: 2027 }, "namespace is not a string"],
])("a kubeconfig whose %s has %j is honored or rejected", async (kind, fields, message) => {
  const result = await runHarmless("delete cm marker", kubeconfigWith(kind, fields));
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
});

test("impersonation covers the UID, group and extras, and also streams", async () => {
  const extra = { "example.com/team": ["shop"] };
  const kubeconfig = kubeconfigWith("user", { as: "ann", "as-uid": "7", "as-groups": ["a"], "as-user-extra": extra });
  const { stdout } = await runHarmless("auth whoami -o json", kubeconfig);
  expect(JSON.parse(stdout).status.userInfo).toEqual({
    username: "ann",
    uid: "7",
    groups: ["a", "system:authenticated"],
    extra,
  });

  const { openSocket } = await connectWithKubeconfig({ kubeconfig });
  const opening = openSocket(
    "/api/v1/namespaces/default/pods/web/exec",
    "v5.channel.k8s.io",
    AbortSignal.timeout(60_000),
  );
  await expect(opening).rejects.toThrow('User "ann" cannot');
});

test.each([
  "delete -k .",
  "kustomize .",
  "apply -f marker.json --prune -l 'a in (b)'",
  "apply set-last-applied -f marker.json",
  "--token=secret delete cm marker",
  "-n default auth reconcile -f marker.json",
  "label cm marker a=b -o kyaml",
  "label cm marker a=b -o 'go-template={{slice .kind 1}}'",
])("an unsupported command changes nothing, and prints the kubectl command: %s", async (line) => {
  const { code, stderr } = await runHarmless(line);
  expect(code).toBe(1);
  expect(stderr).toEndWith(`\n  kubectl ${line}\n`);
});

test("the kubectl command names the node's kubeconfig, which kubectl would not find", async () => {
  const kubeconfig = kubeconfigWith("user", {});
  const { stderr } = await runHarmless(`apply --data-dir ${directory} -k .`);
  expect(stderr).toEndWith(`  kubectl --kubeconfig=${kubeconfig} apply -k .\n`);
});

test("a mistake in one of kubun's own commands does not suggest kubectl", async () => {
  expect((await runHarmless("backup list --unknown")).stderr).not.toContain("kubectl");
});

test.each([
  ["delete -f marker.json -n kube-system", 1],
  ["delete -f marker.json -l app=other", 0],
  ["delete cm marker -A", 1],
  ["delete cm marker --dry-run", 0],
  ["--as nobody delete cm marker", 1],
  ["replace --force -f typo.json", 1],
  ["replace --force -f marker.json --dry-run=server", 1],
])("%s deletes nothing", async (line, code) => {
  expect((await runHarmless(line)).code).toBe(code);
});

test("the server's warnings are printed once", async () => {
  const { stderr } = await runHarmless(`patch cm marker marker -p '{"dta":1}'`);
  expect(stderr).toBe('Warning: unknown field "dta"\n');
});

test("describe shows an object to a user who may not read its events, and says what is missing", async () => {
  await runHarmless("create role reader --verb get --resource configmaps");
  await runHarmless("create rolebinding reader --role reader --user reader");
  const { code, stdout, stderr } = await runHarmless("describe cm marker --as reader");
  expect([code, stdout, stderr]).toEqual([
    0,
    expect.stringContaining("marker"),
    expect.stringContaining("incomplete: events"),
  ]);
});

test("the proxy serves local programs, but not other sites", async () => {
  const { server, upstream } = await connectWithKubeconfig({ kubeconfig: join(directory, "kubeconfig") });
  using proxy = startApiProxy({ server, upstream: upstream!, port: 0 });
  const statusWith = async (headers: Record<string, string>) =>
    (await fetch(`${proxy.url.origin}${configMaps}/marker`, { headers })).status;

  expect(await statusWith({})).toBe(200);
  expect(await statusWith({ "Impersonate-User": "nobody" })).toBe(403);
  expect(await statusWith({ Host: "rebound.example" })).toBe(400);
  expect(await statusWith({ Origin: "https://evil.example" })).toBe(400);
  expect(await statusWith({ "Sec-Fetch-Site": "cross-site" })).toBe(400);
});
