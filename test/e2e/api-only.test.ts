/** Tests `agent up --api-only`, disabled components, and the `agent envtest` binaries with envtest's flags. */
import { describe, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatKubeconfig } from "#app/config/data-directory/kubeconfig.ts";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { agentPath, Cluster, kubectlPath, skipReason, run } from "./harness.ts";

const definitions = "test/testdata/custom-resources/databases.yaml";

/** Checks what operator tests need: CRDs become established, and pods need no ServiceAccount. */
async function expectApiAlone(kubeconfig: string): Promise<void> {
  const kubectl = async (...words: string[]) => {
    const { code, stdout, stderr } = await run([kubectlPath!, "--kubeconfig", kubeconfig, ...words]);
    if (code !== 0) throw new Error(stderr);
    return stdout;
  };
  await kubectl("create", "-f", definitions);
  await kubectl("wait", "-f", definitions, "--for=condition=Established");
  await kubectl("run", "p", "--image=none");
  await kubectl("delete", "-f", definitions);
  expect(await kubectl("get", "nodes,serviceaccounts,events", "-o", "name")).toBe("");
}

describe.skipIf(cannotRun(skipReason))("API-only mode", () => {
  test("--api-only serves custom resources, and keeps its objects through a crash", async () => {
    await using cluster = new Cluster(["--api-only"]);
    await cluster.start();
    await expectApiAlone(cluster.kubeconfig);
    await cluster.crash();
    await cluster.start();
    expect(await cluster.must(["get", "pods", "-o", "name"])).toBe("pod/p\n");
  });

  test("ComponentStatuses and Events name a disabled component", async () => {
    await using cluster = new Cluster(["--runtime", "simulated", "--disable", "controllers,kubelet,proxy"]);
    await cluster.start();
    await cluster.must(["create", "deployment", "web", "--image=none"]);
    const statuses = await cluster.must(["get", "componentstatuses"]);
    expect(statuses).toMatch(
      /scheduler +Healthy +ok *\ncontroller-manager +Unhealthy .*without the controllers\netcd-0 +Healthy/,
    );
    const events = () => cluster.must(["get", "events", "--field-selector", "reason=FeatureDisabled"]);
    expect(await eventually("an Event", async () => (await events()) || undefined)).toMatch(
      /deployment\/web .*--disable controllers/,
    );
  });

  test("the envtest binaries work with its certificates and flags", async () => {
    const directory = mkdtempSync(join(tmpdir(), "kubun-envtest-"));
    using stack = new DisposableStack();
    stack.defer(() => rmSync(directory, { recursive: true }));
    const assets = (await run([agentPath, "envtest", join(directory, "bin")])).stdout.trim();
    const kubeconfig = await writeCredentials(directory);
    const start = async (binary: string, health: string, flags: Readonly<Record<string, string>>) => {
      const child = Bun.spawn([
        join(assets, binary),
        ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
      ]);
      stack.defer(() => child.kill());
      await eventually(
        health,
        async () => (await fetch(health, { tls: { rejectUnauthorized: false } })).ok || undefined,
      );
      return child;
    };
    const etcd = await start("etcd", "http://127.0.0.1:12379/health", {
      "listen-client-urls": "http://127.0.0.1:12379",
    });
    const apiServer = await start("kube-apiserver", `${server}/healthz`, {
      "bind-address": "127.0.0.1",
      "secure-port": new URL(server).port,
      "etcd-servers": "http://127.0.0.1:12379",
      "authorization-mode": "RBAC",
      "disable-admission-plugins": "ServiceAccount",
      "cert-dir": directory,
      "client-ca-file": join(directory, "ca.crt"),
      "service-cluster-ip-range": "10.0.0.0/24",
      "service-account-issuer": server,
      "service-account-signing-key-file": join(directory, "sa.key"),
    });
    await expectApiAlone(kubeconfig);
    const own = await run([
      join(assets, "kubectl"),
      `--kubeconfig=${kubeconfig}`,
      "get",
      "storageclasses,pods",
      "-o",
      "name",
    ]);
    expect(own.stdout).toBe("pod/p\n");
    for (const child of [apiServer, etcd]) child.kill("SIGTERM");
    expect([await apiServer.exited, await etcd.exited]).toEqual([0, 0]);
  });
});

const server = "https://127.0.0.1:16443";

/** Returns the path of an administrator's kubeconfig. */
async function writeCredentials(directory: string): Promise<string> {
  const validity = { nowMs: Date.now(), validDays: 1 };
  const ca = await createCa({ commonName: "envtest", ...validity });
  const serving = await issueCertificate(ca, {
    commonName: "localhost",
    ipAddresses: ["127.0.0.1"],
    usages: ["server"],
    ...validity,
  });
  const client = await issueCertificate(ca, {
    commonName: "admin",
    organizations: ["system:masters"],
    usages: ["client"],
    ...validity,
  });
  const files = {
    "ca.crt": ca.certificate,
    "apiserver.crt": serving.certificate,
    "apiserver.key": serving.key,
    "sa.key": generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" }),
    kubeconfig: formatKubeconfig({ server, ca: ca.certificate, client, user: "admin", context: "envtest", others: [] }),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return join(directory, "kubeconfig");
}
