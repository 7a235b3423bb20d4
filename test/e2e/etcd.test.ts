/** Tests etcd's tools against kubun's store, and kubun with etcd as its store. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { cachedTool } from "#scripts/tools.ts";
import { createTestCertificates, type TestCertificates } from "../etcd/certificates.ts";
import { EtcdProcess } from "../etcd/etcd-process.ts";
import { eventually } from "../support/eventually.ts";
import { directoriesContaining } from "../support/directories-containing.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { Cluster, skipReason, run } from "./harness.ts";

const etcdctl = cachedTool("etcdctl");
const etcd = cachedTool("etcd");

const withoutDataplane = ["--runtime", "simulated", "--disable", "proxy,dns"];

describe.skipIf(cannotRun(skipReason, noTool("etcdctl")))("the etcd API of an agent", () => {
  const cluster = new Cluster(withoutDataplane);
  beforeAll(() => cluster.start());
  afterAll(() => cluster[Symbol.asyncDispose]());

  const pki = (name: string) => join(cluster.dataDirectory, "pki", name);
  const ctl = (...args: string[]) =>
    run([etcdctl!, ...args], {
      env: {
        ETCDCTL_ENDPOINTS: "https://127.0.0.1:2379",
        ETCDCTL_CACERT: pki("etcd-ca.crt"),
        ETCDCTL_CERT: pki("etcd-client.crt"),
        ETCDCTL_KEY: pki("etcd-client.key"),
      },
    });

  test("etcdctl can write its own keys, but Kubernetes keys are read-only", async () => {
    expect(await ctl("put", "mine", "1")).toMatchObject({ code: 0, stdout: "OK\n" });
    expect(await ctl("get", "mine", "--print-value-only")).toMatchObject({ code: 0, stdout: "1\n" });
    const { stdout } = await ctl("get", "--prefix", "/registry/namespaces/", "--keys-only");
    expect(stdout).toContain("/registry/namespaces/default\n");
    const refused = await ctl("del", "/registry/namespaces/default");
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("change them with kubectl")]);
    expect((await ctl("put", "/kubun/leader", "me")).code).toBe(1);
  });

  test("reports its member", async () => {
    const { stdout } = await ctl("endpoint", "status", "--cluster", "-w", "json");
    const [{ Status: status }] = JSON.parse(stdout);
    expect(status).toMatchObject({ leader: status.header.member_id, raftTerm: expect.any(Number) });
    expect(status.dbSize).toBeGreaterThan(0);
    expect((await ctl("member", "list")).stdout).toContain("https://127.0.0.1:2379");
  });

  test("rejects clients without a certificate from its CA", async () => {
    const other = await run([etcdctl!, "get", "mine", "--dial-timeout=1s", "--command-timeout=1s"], {
      env: {
        ETCDCTL_ENDPOINTS: "https://127.0.0.1:2379",
        ETCDCTL_CACERT: pki("etcd-ca.crt"),
        ETCDCTL_CERT: pki("admin.crt"),
        ETCDCTL_KEY: pki("admin.key"),
      },
    });
    expect([other.code === 0, other.stdout]).toEqual([false, ""]);
  });
});

describe.skipIf(cannotRun(skipReason, noTool("etcd")))("an agent on an external etcd", () => {
  let certificates: TestCertificates;
  let server: EtcdProcess;
  let cluster: Cluster;

  beforeAll(async () => {
    certificates = await createTestCertificates();
    const file = (name: string) => certificates.file(name);
    const tls = { cert: file("server.pem"), key: file("server.key"), clientCa: file("ca.pem") };
    server = await EtcdProcess.start({ binary: etcd!, tls });
    const credentials = ["--datastore-cafile", file("ca.pem"), "--datastore-certfile", file("client.pem")];
    cluster = new Cluster([
      ...withoutDataplane,
      "--datastore-endpoint",
      server.endpoint,
      ...credentials,
      "--datastore-keyfile",
      file("client.key"),
    ]);
    await cluster.start();
  });
  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    await server[Symbol.asyncDispose]();
    await certificates[Symbol.asyncDispose]();
  });

  test("runs workloads, and recovers its state after a crash", async () => {
    await cluster.must(["create", "deployment", "web", "--image=example.com/web", "--replicas=3"]);
    await cluster.must(["wait", "deployment/web", "--for=condition=Available", "--timeout=60s"]);
    await cluster.crash();
    await cluster.start();
    await cluster.must(["scale", "deployment/web", "--replicas=5"]);
    // The crashed server stays leader until its lease expires.
    await eventually("the controllers work again", async () => {
      const ready = await cluster.must(["get", "deployment/web", "-o", "jsonpath={.status.readyReplicas}"]);
      return ready === "5";
    });
  });

  test("resumes a watch from before a crash", async () => {
    const from = await cluster.must(["create", "configmap", "seen", "-o", "jsonpath={.metadata.resourceVersion}"]);
    await cluster.must(["create", "configmap", "missed"]);
    await cluster.must(["delete", "configmap", "seen"]);
    await cluster.crash();
    await cluster.start();
    const path = `/api/v1/namespaces/default/configmaps?watch=1&timeoutSeconds=2&resourceVersion=${from}`;
    const lines = (await cluster.must(["get", "--raw", path])).trim().split("\n");
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { type: "ADDED", object: { metadata: { name: "missed" } } },
      { type: "DELETED", object: { metadata: { name: "seen" } } },
    ]);
  });

  test("two agents share an etcd; the second one takes over when the first one stops", async () => {
    const { stdout: token } = await cluster.cli(["token", "create", "--uses", "2"]);
    const wrong = new Cluster(["--node-name", "second", ...withoutDataplane], { bind: "127.0.0.2" });
    await expect(wrong.join("127.0.0.1", token.trim())).rejects.toThrow("specify it with --datastore-endpoint");
    const flags = cluster.flags.filter((flag) => flag !== "--node-name");
    await using second = new Cluster(["--node-name", "second", ...flags], { bind: "127.0.0.2" });
    await second.join("127.0.0.1", token.trim());
    await eventually("both are ready", async () => {
      return (await second.must(["get", "nodes"])).match(/ Ready /g)?.length === 2;
    });
    const texts = { secret: "c2VjcmV0LXRleHQtb2YtdGhpcy10ZXN0", configmap: "b3Blbi10ZXh0LW9mLXRoaXMtdGVzdCEh" };
    const create = (kind: string, text: string) => [
      "create",
      ...kind.split(" "),
      "text",
      `--from-literal=text=${text}`,
    ];
    await cluster.must(create("secret generic", atob(texts.secret)));
    await cluster.must(create("configmap", texts.configmap));
    expect(directoriesContaining(server.directory, texts.configmap)).toEqual(["data"]);
    expect(directoriesContaining(server.directory, texts.secret)).toEqual([]);
    await cluster.crash();
    expect(await second.must(["get", "secret", "text", "-o", "jsonpath={.data.text}"])).toBe(texts.secret);
    await second.must(["scale", "deployment/web", "--replicas=7"]);
    await eventually("the controllers of the second agent work", async () => {
      const ready = await second.must(["get", "deployment/web", "-o", "jsonpath={.status.replicas}"]);
      return ready === "7";
    });
    await cluster.start();
    await second.cli(["leave", "--yes", "--timeout", "20s", "--data-dir", second.dataDirectory]);
  });

  test("has no local Raft log, and reports missing datastore flags at startup", async () => {
    await cluster.stop();
    const mistaken = new Cluster(withoutDataplane);
    const flags = ["up", "--data-dir", cluster.dataDirectory, "--bind", "127.0.0.1", ...withoutDataplane];
    const { code, stderr } = await mistaken.cli(flags);
    expect([code, stderr]).toEqual([1, expect.stringContaining("specify it with --datastore-endpoint")]);
    await cluster.start();
  });
});
