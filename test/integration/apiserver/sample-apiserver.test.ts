/** Runs upstream's unmodified sample API server as an extension server. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { builtSampleApiServer } from "#scripts/sample-apiserver.ts";
import { cachedTool } from "#scripts/tools.ts";
import type { Listener } from "#apiserver/index.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { issueTestCertificate, listenLocally, testPki } from "./certificates.ts";
import { startServer, type TestServer } from "./harness.ts";
import { type Kubectl, kubectls, openKubectl } from "./kubectl.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { freePort } from "../../support/free-ports.ts";
import { cannotRun, noTool } from "../../support/skip.ts";

const program = builtSampleApiServer();
const etcd = cachedTool("etcd");
const notBuilt = !program && "only bun scripts/sample-apiserver.ts builds the sample API server, which takes minutes";

const nowMs = Date.now();
const apiService = "v1alpha1.wardle.example.com";

describe.skipIf(cannotRun(notBuilt, noTool("etcd"), noTool("kubectl")))("upstream's sample API server", () => {
  const directory = testDirectory();
  const children: Bun.Subprocess[] = [];
  let api: TestServer;
  let listener: Listener;
  let client: Kubectl;

  const run = async (...args: readonly string[]) => (await client.run(kubectls[0]!, ...args)).out;
  const spawn = (name: string, command: readonly string[]) => {
    const log = Bun.file(join(directory, `${name}.log`));
    children.push(Bun.spawn([...command], { stdin: "ignore", stdout: log, stderr: log }));
  };

  beforeAll(async () => {
    const { ca } = await testPki();
    const frontProxyCa = await createCa({ commonName: "front-proxy", nowMs, validDays: 2 });
    const { certificate: cert, key } = await issueTestCertificate(frontProxyCa, "front-proxy-client", []);
    const authorities = { clientCa: ca.certificate, ca: frontProxyCa.certificate };
    api = await startServer({ frontProxy: { ...authorities, cert, key, name: "front-proxy-client" } });
    listener = await listenLocally(api);
    client = await openKubectl(api);
    await run("create", "namespace", "wardle");
    await run("create", "serviceaccount", "apiserver", "-n", "wardle");
    // The bindings from docs/guides/extending.md, plus permissions for the other resources that the sample server
    // watches.
    const account = "--serviceaccount=wardle:apiserver";
    const reader = "extension-apiserver-authentication-reader";
    await run("create", "rolebinding", "wardle", "-n", "kube-system", `--role=${reader}`, account);
    await run("create", "clusterrolebinding", "wardle", "--clusterrole=system:auth-delegator", account);
    await run("create", "clusterrolebinding", "wardle-admin", "--clusterrole=cluster-admin", account);
    const own = { commonName: "api", dnsNames: ["api.wardle.svc"], usages: ["server"], nowMs, validDays: 2 } as const;
    const pair = await issueCertificate(ca, own);
    writeFileSync(join(directory, "tls.crt"), pair.certificate);
    writeFileSync(join(directory, "tls.key"), pair.key);
    writeFileSync(join(directory, "kubeconfig"), await kubeconfig(ca.certificate));
    const ports = { etcd: freePort(), peer: freePort(), api: freePort() };
    const at = (port: number) => `http://127.0.0.1:${port}`;
    spawn("etcd", [
      etcd!,
      "--data-dir",
      join(directory, "etcd"),
      "--initial-cluster",
      `default=${at(ports.peer)}`,
      "--listen-client-urls",
      at(ports.etcd),
      "--advertise-client-urls",
      at(ports.etcd),
      "--listen-peer-urls",
      at(ports.peer),
      "--initial-advertise-peer-urls",
      at(ports.peer),
    ]);
    spawn("sample", [
      program!,
      `--etcd-servers=${at(ports.etcd)}`,
      `--secure-port=${ports.api}`,
      "--bind-address=127.0.0.1",
      ...["", "authentication-", "authorization-"].map(
        (which) => `--${which}kubeconfig=${join(directory, "kubeconfig")}`,
      ),
      `--tls-cert-file=${join(directory, "tls.crt")}`,
      `--tls-private-key-file=${join(directory, "tls.key")}`,
    ]);
    await run("create", "service", "externalname", "api", "--external-name=localhost", "-n", "wardle");
    const spec = {
      group: "wardle.example.com",
      version: "v1alpha1",
      groupPriorityMinimum: 2000,
      versionPriority: 200,
      caBundle: btoa(ca.certificate),
      service: { namespace: "wardle", name: "api", port: ports.api },
    };
    await api.call("POST", "/apis/apiregistration.k8s.io/v1/apiservices", { metadata: { name: apiService }, spec });
    const wait = await run("wait", `apiservice/${apiService}`, "--for=condition=Available", "--timeout=60s");
    if (!wait.includes("condition met")) throw new Error(await Bun.file(join(directory, "sample.log")).text());
  });

  afterAll(async () => {
    for (const child of children.toReversed()) {
      child.kill();
      await child.exited;
    }
    await client?.[Symbol.asyncDispose]();
    await listener?.close();
    await api?.[Symbol.asyncDispose]();
  });

  async function kubeconfig(ca: string): Promise<string> {
    const token = await run("create", "token", "apiserver", "-n", "wardle");
    const cluster = { server: `https://127.0.0.1:${listener.port}`, "certificate-authority-data": btoa(ca) };
    return JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      "current-context": "c",
      clusters: [{ name: "c", cluster }],
      users: [{ name: "u", user: { token } }],
      contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
    });
  }

  test("works with kubectl like a built-in group", async () => {
    const flunder =
      "apiVersion: wardle.example.com/v1alpha1\nkind: Flunder\nmetadata: {name: one}\nspec: {reference: two}\n";
    writeFileSync(join(client.directory, "flunder.yaml"), flunder);
    expect(await run("apply", "-f", "flunder.yaml")).toContain("flunder.wardle.example.com/one created");
    expect(await run("apply", "--server-side", "--force-conflicts", "-f", "flunder.yaml")).toContain(
      "one serverside-applied",
    );
    expect(await run("get", "flunders")).toContain("one");
    expect(await run("explain", "flunder.spec.reference")).toContain("A name of another flunder");
    expect(await run("get", "flunders", "--as=jane")).toContain('User "jane" cannot list resource "flunders"');
    const path = "/apis/wardle.example.com/v1alpha1/namespaces/default/flunders?watch=1&timeoutSeconds=1";
    expect(await run("get", "--raw", path)).toContain('"type":"ADDED"');
    expect(await run("delete", "flunder", "one")).toContain('"one" deleted');
  });
});
