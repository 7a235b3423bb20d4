/** Upstream's etcd, kube-apiserver, kube-controller-manager and kube-scheduler. They need a network namespace to themselves. */
import { generateKeyPairSync } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient, createInformerSet, resourceReferences, type Transport } from "#api/client/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { type Cluster, comparedResources, databaseCrd, disabledAdmissionPlugins } from "./cluster.ts";

export const upstreamBinaries = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"] as const;
type Binary = (typeof upstreamBinaries)[number];

const server = "https://127.0.0.1:6443";
const sampleMs = 125;
const timeoutMs = 600_000;

const clientFlags = [
  "--kubeconfig=kubeconfig",
  "--leader-elect=false",
  "--secure-port=0",
  "--kube-api-qps=1000",
  "--kube-api-burst=1000",
];
const flags: Record<Binary, readonly string[]> = {
  etcd: ["--unsafe-no-fsync", "--log-level=error"],
  "kube-apiserver": [
    "--etcd-servers=http://127.0.0.1:2379",
    "--cert-dir=.",
    "--advertise-address=192.0.2.1",
    "--service-cluster-ip-range=10.43.0.0/16",
    "--service-account-key-file=key",
    "--service-account-signing-key-file=key",
    "--service-account-issuer=https://upstream",
    "--token-auth-file=tokens",
    "--enable-priority-and-fairness=false",
    `--disable-admission-plugins=${disabledAdmissionPlugins.join()}`,
  ],
  "kube-controller-manager": [
    ...clientFlags,
    "--controllers=*,-nodelifecycle,-root-ca-cert-publisher,-ttl,-attachdetach",
    "--pvclaimbinder-sync-period=1s",
    "--flex-volume-plugin-dir=flex",
  ],
  "kube-scheduler": clientFlags,
};

const transport: Transport = async (request) => {
  const { pathname, search } = new URL(request.url);
  const { method, signal } = request;
  const headers = { ...request.headers.toJSON(), authorization: "Bearer admin", "accept-encoding": "identity" };
  const body = method === "GET" ? undefined : await request.text();
  return fetch(server + pathname + search, { method, signal, headers, body, tls: { rejectUnauthorized: false } });
};

export async function startUpstream(
  pathOf: (binary: Binary) => string,
): Promise<Cluster & AsyncDisposable & { readonly kubeconfig: string }> {
  const cwd = mkdtempSync(join(tmpdir(), "kubun-differential-"));
  writeCredentials(cwd);
  const children: Bun.Subprocess[] = [];
  const start = (binary: Binary) =>
    children.push(
      Bun.spawn([pathOf(binary), ...flags[binary]], {
        cwd,
        stdout: "ignore",
        stderr: Bun.file(join(cwd, `${binary}.log`)),
      }),
    );

  async function waitFor(what: string, isDone: () => boolean | Promise<boolean>, periodMs = sampleMs): Promise<void> {
    for (const deadlineMs = Date.now() + timeoutMs; !(await isDone()); await Bun.sleep(periodMs)) {
      if (Date.now() > deadlineMs || children.some(hasExited))
        throw new Error(`failed to wait for ${what}; see the logs in ${cwd}`);
    }
  }
  const served = (path: string) =>
    waitFor(
      path,
      () =>
        transport(new Request(server + path)).then(
          ({ ok }) => ok,
          () => false,
        ),
      1_000,
    );

  // This clock stands still while any thread has work, so a busy machine cannot make upstream look finished.
  let idleMs = 0;
  const sampler = setInterval(() => {
    if (!children.some((child) => hasExited(child) || isRunnable(child))) idleMs += sampleMs;
  }, sampleMs);
  function idle(durationMs: number): Promise<void> {
    const untilMs = idleMs + durationMs;
    return waitFor("an idle control plane", () => idleMs >= untilMs);
  }

  start("etcd");
  await idle(1_000);
  start("kube-apiserver");
  await served("/readyz");
  const client = createClient({ transport, userAgent: "test" });
  await client.create(resourceReferences.customResourceDefinitions, databaseCrd);
  await served("/apis/example.com/v1/databases");
  start("kube-controller-manager");
  start("kube-scheduler");
  await served("/api/v1/namespaces/default/serviceaccounts/default");
  const informers = createInformerSet({ client, world: createSystemWorld({ level: "error" }) });
  await Promise.all(comparedResources.map((resource) => informers.informer(resource).synced));
  await idle(3_000);

  return {
    kubeconfig: join(cwd, "kubeconfig"),
    transport,
    informers,
    nowMs: () => Date.now(),
    idle,
    async [Symbol.asyncDispose]() {
      clearInterval(sampler);
      informers.stop();
      for (const child of children) child.kill("SIGKILL");
      await Promise.all(children.map(({ exited }) => exited));
      rmSync(cwd, { recursive: true });
    },
  };
}

const hasExited = ({ exitCode, signalCode }: Bun.Subprocess): boolean => exitCode !== null || signalCode !== null;

/** Reports whether a thread of the process is running, or waiting for a CPU or the disk. */
function isRunnable({ pid }: Bun.Subprocess): boolean {
  return readdirSync(`/proc/${pid}/task`).some((thread) =>
    /\) [RD] /.test(readFileSync(`/proc/${pid}/task/${thread}/stat`, "latin1")),
  );
}

function writeCredentials(directory: string): void {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const kubeconfig = {
    clusters: [{ name: "c", cluster: { server, "insecure-skip-tls-verify": true } }],
    users: [{ name: "c", user: { token: "admin" } }],
    contexts: [{ name: "c", context: { cluster: "c", user: "c" } }],
    "current-context": "c",
  };
  writeFileSync(join(directory, "key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(directory, "tokens"), "admin,admin,1,system:masters");
  writeFileSync(join(directory, "kubeconfig"), JSON.stringify(kubeconfig));
}
