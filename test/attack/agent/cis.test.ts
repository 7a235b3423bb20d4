/**
 * Checks the CIS Kubernetes Benchmark items that can be verified on a running node. Titles start with the item numbers.
 * docs/reference/cis-benchmark.md lists all items, and cites this file as evidence.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { busyboxImage, importBusybox } from "../../e2e/images.ts";
import { forbiddenRejection, unauthorizedRejection } from "../refusal.ts";
import { AttackedCluster } from "./attacked-cluster.ts";
import { until } from "../../support/eventually.ts";
import { podCgroup } from "../../support/pod-cgroup.ts";
import { cannotRun } from "../../support/skip.ts";

const ports = { api: 6443, kubelet: 10250, peers: 2380, etcd: 2379 } as const;
const weakSuites = ["ECDHE-ECDSA-AES128-SHA", "ECDHE-ECDSA-AES256-SHA"];

describe.skipIf(cannotRun(skipReason))("CIS benchmark", () => {
  const node = new Cluster();
  let cluster: AttackedCluster;
  const pki = (file: string) => readFileSync(join(node.dataDirectory, "pki", file), "utf8");
  const addressOf = async (port: number) =>
    port === ports.kubelet
      ? node.must(["get", "nodes", "-o", "jsonpath={.items[0].status.addresses[0].address}"])
      : "127.0.0.1";
  const administrator = () => ({ cert: pki("admin.crt"), key: pki("admin.key") });

  beforeAll(async () => {
    await node.start();
    await importBusybox(node);
    cluster = await AttackedCluster.of(node);
  });
  afterAll(() => node[Symbol.asyncDispose]());

  /** Returns the negotiated cipher suite, or the error. */
  const handshake = async (port: number, options: object): Promise<string> => {
    const { promise, resolve } = Promise.withResolvers<string>();
    const target = { host: await addressOf(port), port, rejectUnauthorized: false };
    const socket = connect({ ...target, ...options }, () => resolve(socket.getCipher().name));
    socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? ""));
    return promise.finally(() => socket.destroy());
  };
  /**
   * Reports whether the port responds. With TLS 1.3, a server reports a missing certificate only after the handshake.
   */
  const answers = async (port: number, options: object): Promise<boolean> => {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const target = { host: await addressOf(port), port, rejectUnauthorized: false };
    const socket = connect({ ...target, ...options }, () => socket.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n"));
    socket.once("data", () => resolve(true));
    for (const event of ["end", "error", "close"]) socket.once(event, () => resolve(false));
    return promise.finally(() => socket.destroy());
  };

  const may = async (account: string, what: string) => {
    const { stdout } = await node.kubectl([
      "auth",
      "can-i",
      ...what.split(" "),
      `--as=system:serviceaccount:${account}`,
    ]);
    return stdout.trim();
  };

  test("1.1, 4.1 only the owner of the agent can read keys, settings and objects", () => {
    const open: string[] = [];
    const visit = (directory: string) => {
      for (const entry of readdirSync(directory, { withFileTypes: true })) {
        const path = join(directory, entry.name);
        const { mode, uid } = statSync(path);
        if (uid !== process.getuid!() || (entry.isFile() && (mode & 0o077) !== 0)) open.push(path);
        if (entry.isDirectory()) visit(path);
      }
    };
    expect(statSync(node.dataDirectory).mode & 0o777).toBe(0o700);
    visit(join(node.dataDirectory, "pki"));
    expect(open).toEqual([]);
    expect(statSync(node.kubeconfig).mode & 0o777).toBe(0o600);
  });

  test("1.2.1, 4.2.1 anonymous clients can read only health, version and static files", async () => {
    for (const path of ["/livez", "/readyz", "/version", "/docs/"])
      expect((await cluster.fetch(path)).status).toBe(200);
    await cluster.refuses(forbiddenRejection("list", "namespaces"), () => cluster.fetch("/api/v1/namespaces"));
    await cluster.refuses(forbiddenRejection("get", "/metrics"), () => cluster.fetch("/metrics"));
    for (const path of ["/api/v1/namespaces", "/metrics"])
      expect((await cluster.fetch(path, { tls: administrator() })).status).toBe(200);
    const tls = { rejectUnauthorized: false };
    const host = await addressOf(ports.kubelet);
    for (const path of ["/pods", "/metrics", "/configz", "/logs/"]) {
      expect((await fetch(`https://${host}:${ports.kubelet}${path}`, { tls })).status).toBe(401);
    }
  });

  test("1.2.15, 1.3.2, 1.4.1 profiling is disabled", async () => {
    const tls = administrator();
    for (const path of ["/debug/pprof/", "/debug/pprof/heap", "/debug/flags/v"]) {
      expect((await cluster.fetch(path, { tls })).status).toBe(404);
    }
  });

  test("1.2.21 a token is revoked with its ServiceAccount", async () => {
    await node.must(["create", "serviceaccount", "leaving"]);
    const authorization = `Bearer ${(await node.must(["create", "token", "leaving"])).trim()}`;
    const send = () => cluster.fetch("/api", { headers: { authorization } });
    expect((await send()).status).toBe(200);
    await node.must(["delete", "serviceaccount", "leaving"]);
    await cluster.refuses(unauthorizedRejection, send);
  });

  test.each(Object.entries(ports))(
    "1.2.23, 1.2.26, 1.2.29, 4.2.12 only strong TLS on the port of %s",
    async (_, port) => {
      const own = port === ports.peers ? "peer" : port === ports.etcd ? "etcd-client" : "admin";
      const identity = { cert: pki(`${own}.crt`), key: pki(`${own}.key`) };
      expect(await handshake(port, identity)).toMatch(/GCM|CHACHA20/);
      for (const ciphers of weakSuites) {
        expect(await handshake(port, { ...identity, ciphers, maxVersion: "TLSv1.2" })).toContain("HANDSHAKE_FAILURE");
      }
      const old = { minVersion: "TLSv1", maxVersion: "TLSv1.1" };
      expect(await handshake(port, { ...identity, ...old })).toContain("PROTOCOL_VERSION");
    },
  );

  test("1.3.7, 1.4.2, 4.2.4, 4.3.1 no other port is open", async () => {
    const documented = new Set<number>([...Object.values(ports), 10_053]);
    const sockets = ["tcp", "tcp6"].flatMap((file) => readFileSync(`/proc/net/${file}`, "utf8").split("\n").slice(1));
    const listening = sockets
      .map((line) => line.trim().split(/\s+/))
      .filter(([, , , state]) => state === "0A")
      .map(([, local = ""]) => ({ port: parseInt(local.split(":")[1]!, 16) }));
    expect(listening.length).toBeGreaterThan(2);
    expect(listening.filter(({ port }) => !documented.has(port))).toEqual([]);
  });

  test("2.1, 2.2, 2.3, 2.4, 2.5, 2.6, 2.7 the store's ports require certificates from dedicated CAs", async () => {
    for (const port of [ports.peers, ports.etcd]) {
      expect([await answers(port, {}), await answers(port, administrator())]).toEqual([false, false]);
    }
  });

  test("4.2.2, 4.2.13, 4.2.14 the kubelet has secure settings", async () => {
    const name = await node.must(["get", "nodes", "-o", "jsonpath={.items[0].metadata.name}"]);
    const { kubeletconfig } = JSON.parse(await node.must(["get", "--raw", `/api/v1/nodes/${name}/proxy/configz`]));
    expect(kubeletconfig).toMatchObject({
      authentication: { anonymous: { enabled: false }, webhook: { enabled: true } },
      authorization: { mode: "Webhook" },
      seccompDefault: true,
    });
    expect(kubeletconfig.podPidsLimit).toBeGreaterThan(0);
  });

  test("4.2.13, 4.2.14, 5.6.2 a plain pod has a seccomp filter and a PID limit", async () => {
    const command = ["sh", "-c", "grep Seccomp: /proc/self/status; exec sleep 1000"];
    await node.must(["run", "plain", `--image=${busyboxImage}`, "--", ...command]);
    await node.must(["wait", "pod/plain", "--for=condition=Ready", "--timeout=60s"]);
    expect(await node.must(["logs", "plain"])).toMatch(/^Seccomp:\s+2$/m);
    const uid = await node.must(["get", "pod", "plain", "-o", "jsonpath={.metadata.uid}"]);
    expect(Number(readFileSync(join(podCgroup(uid), "pids.max"), "utf8"))).toBeGreaterThan(0);
  });

  test("5.1.1, 5.1.5, 5.1.7 only the expected subjects have permissions in a new cluster", async () => {
    const { items } = JSON.parse(await node.must(["get", "clusterrolebindings", "-o", "json"]));
    const administrators = items.filter((each: { roleRef: { name: string } }) => each.roleRef.name === "cluster-admin");
    expect(administrators.flatMap((each: { subjects: { name: string }[] }) => each.subjects)).toEqual([
      expect.objectContaining({ kind: "Group", name: "system:masters" }),
    ]);
    for (const what of ["get pods", "get secrets", "create pods", "get nodes"]) {
      expect([what, await may("default:default", what)]).toEqual([what, "no"]);
    }
  });

  test("1.3.3 a controller has an identity and only the permissions that it needs", async () => {
    const controller = "kube-system:deployment-controller";
    expect(await may(controller, "update deployments.apps --subresource=status")).toBe("yes");
    expect(await may(controller, "get secrets")).toBe("no");
  });

  test("3.2 reading a Secret is in the audit log, and the Secret is not", async () => {
    await node.must(["create", "secret", "generic", "login", "--from-literal=password=correct-horse"]);
    await node.must(["get", "secret", "login", "-o", "yaml"]);
    await until(() =>
      cluster.auditEvents().some(({ verb, objectRef }) => verb === "get" && objectRef?.name === "login"),
    );
    expect(JSON.stringify(cluster.auditEvents())).not.toMatch(/correct-horse|Y29ycmVjdC1ob3JzZQ/);
  });
});

test("docs/reference/cis-benchmark.md names this file at each item that it proves", () => {
  const titles = readFileSync(import.meta.path, "utf8").matchAll(/test(?:\.each\(.*\))?\(\s*"(\d[\d., ]+) /g);
  const items = [...titles].flatMap(([, numbers]) => numbers!.split(", "));
  const rows = readFileSync("docs/reference/cis-benchmark.md", "utf8")
    .split("\n")
    .map((row) => row.split("|"));
  const proved = rows.filter((row) => row[4]?.includes("cis.test.ts")).flatMap((row) => row[1]!.trim().split(/, | – /));
  expect(proved.toSorted()).toEqual([...new Set(items)].toSorted());
});
