/** Runs kube-apiserver and dist/agent side by side, in an isolated network. */
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { reexecInNetworkNamespace } from "../../bench/support/agent.ts";
import type { AdminApiResponse } from "#test/e2e/node-inspection.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { ensureUpstreamBinaries, upstreamBinaryPath } from "../conformance/binaries.ts";

const token = "administrator";

/** Returns kubun's cluster. Disposing `stack` stops both servers. */
export async function startServers(stack: AsyncDisposableStack): Promise<Cluster> {
  await ensureUpstreamBinaries(["etcd", "kube-apiserver"]);
  await reexecInNetworkNamespace();
  const kubun = stack.use(new Cluster(["--api-only", "--external-ips", "0.0.0.0/0"]));
  await Promise.all([kubun.start(), startUpstream(stack)]);
  return kubun;
}

export async function requestUpstream(method: string, path: string, body?: unknown): Promise<AdminApiResponse> {
  const response = await fetch(`https://127.0.0.1:7443${path}`, {
    method,
    body: JSON.stringify(body),
    tls: { rejectUnauthorized: false },
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
  });
  return { code: response.status, body: await response.json().catch(() => ({})) };
}

async function startUpstream(stack: AsyncDisposableStack): Promise<void> {
  const cwd = mkdtempSync(join(tmpdir(), "kubun-upstream-"));
  stack.defer(() => rmSync(cwd, { recursive: true }));
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(join(cwd, "key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(cwd, "tokens"), `${token},admin,1,system:masters`);
  const flags = `--etcd-servers=http://127.0.0.1:12379 --cert-dir=. --secure-port=7443 --advertise-address=192.0.2.1
    --service-account-key-file=key --service-account-signing-key-file=key --service-account-issuer=https://upstream
    --token-auth-file=tokens --service-cluster-ip-range=10.43.0.0/16 --allow-privileged
    --disable-admission-plugins=ServiceAccount`;
  const etcdFlags = `--listen-client-urls=http://127.0.0.1:12379 --advertise-client-urls=http://127.0.0.1:12379
    --listen-peer-urls=http://127.0.0.1:12380`;
  for (const [binary, words] of [
    ["etcd", etcdFlags],
    ["kube-apiserver", flags],
  ] as const) {
    const child = Bun.spawn([upstreamBinaryPath(binary), ...words.split(/\s+/)], {
      cwd,
      stdout: "ignore",
      stderr: "ignore",
    });
    stack.defer(async () => {
      child.kill("SIGKILL");
      await child.exited;
    });
  }
  await eventually("kube-apiserver is ready", async () => (await requestUpstream("GET", "/readyz")).code === 200);
}
