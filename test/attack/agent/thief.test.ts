/**
 * A thief has the disk of the server m3, copies of the disks of the server m2 and the worker m4, a snapshot, and a
 * backup with its password. The administrator removes m3, and runs `agent rotate-credentials` while the thief is active.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RotationReport } from "#features/rotation/cli/report.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { createKey } from "#lib/pki/index.ts";
import { keyPairOf } from "#node/network/paths/keys.ts";
import { peerCertificate } from "#store/member/index.ts";
import { shopFixtureOf, waitMs } from "../../e2e/backup/shop.ts";
import { agentPath, Cluster, run, skipReason } from "../../e2e/harness.ts";
import { busyboxImage, importBusybox } from "../../e2e/images.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { type FoundSecret, scanDirectoryForSecrets, scanSnapshotForSecrets } from "./secret-scan.ts";
import {
  callEtcd,
  type Credential,
  forgeCredentials,
  send,
  portsAcceptingCredentials,
  pathsAcceptingStolenKeys,
} from "./thief.ts";

/**
 * Private keys and tokens are tried on every port, wherever they were found. Any other value that looks random must be
 * in this table. When you add a row, also add it to docs/reference/access.md, and attack it below.
 */
const opaqueKinds = {
  encryptionKey: /^encryption\.keys$/,
  networkKey: /^network\/paths\.json$/,
  backupPassword: /^passwords\/|^secret:kube-system\/backup-\w+\/password$/,
  bootstrapToken: /^secret:kube-system\/bootstrap-token-/,
  usersOwn: /^secret:default\/shop\//,
  opensOnlyTheSameDisk: /^offline\.key$/,
  hashOrPublicKey:
    /^\/kubun\/(tokens|certificates|credentials|encryption\/servers)\/|^(audit\/audit\.log|backup\.json)$/,
  identifier: /^(node|store)\.json$|^network\/addresses\/|CACHEDIR\.TAG$|^secret:default\/ci\/namespace$/,
};

const tokenPath = "/var/run/secrets/kubernetes.io/serviceaccount/token";

const site = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: web }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: web, labels: { app: web } }
spec:
  nodeSelector: { kubernetes.io/hostname: m4 }
  volumes: [{ name: data, persistentVolumeClaim: { claimName: web } }]
  containers:
    - name: web
      image: ${busyboxImage}
      command: [sh, -c, "echo hello > /data/index.html; exec httpd -f -p 8080 -h /data"]
      volumeMounts: [{ name: data, mountPath: /data }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 8080 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec:
  tls: [{ hosts: [shop.test] }]
  rules:
    - host: shop.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 8080 } } } }] }
---
apiVersion: v1
kind: Secret
metadata: { name: shop }
stringData: { PASSWORD: sesame }
---
apiVersion: v1
kind: Secret
metadata: { name: ci, annotations: { kubernetes.io/service-account.name: default } }
type: kubernetes.io/service-account-token
---
apiVersion: v1
kind: Secret
metadata: { name: bootstrap-token-abcdef, namespace: kube-system }
type: bootstrap.kubernetes.io/token
stringData: { token-id: abcdef, token-secret: 0123456789abcdef, usage-bootstrap-authentication: "true" }
`;

describe.skipIf(cannotRun(skipReason))("an attacker with a stolen server", () => {
  const nodes: Record<string, Cluster> = {};
  const { agent, read, problem, problems, backups } = shopFixtureOf(nodes);
  const oldPassword = "correct horse";
  let segment: NetworkSegment;
  let outside: string;
  let loot: readonly FoundSecret[];
  let credentials: readonly Credential[];
  let report: RotationReport;
  let oldCa: string;

  const machineOf = (name: string) => segment.machines.find((each) => each.name === name)!;
  const hosts = () => ({ server: machineOf("m1").address, worker: machineOf("m4").address });
  const api = (path: string) => `https://${hosts().server}:6443${path}`;
  const local = (name = "m1") => ["--data-dir", nodes[name]!.dataDirectory];
  const joinAs = async (name: string, role: string) =>
    nodes[name]!.join(hosts().server, (await agent("token", "create", "--role", role)).trim());
  const forged = (source: string) => credentials.find((each) => each.source === source)!;
  const valuesOf = (kind: keyof typeof opaqueKinds) => [
    ...new Set(loot.filter(({ location }) => opaqueKinds[kind].test(location)).map(({ value }) => value)),
  ];
  const restic = (repository: string, password: string, ...words: string[]) =>
    run(["restic", "--no-cache", "--no-lock", "-r", join(outside, "target", repository), ...words], {
      env: { RESTIC_PASSWORD: password },
    });
  const passwordFlag = (password: string) => {
    writeFileSync(join(outside, "password"), password);
    return ["--password-file", join(outside, "password")];
  };
  const podToken = () => agent("exec", "web", "--", "cat", tokenPath);
  const visit = async (address: string, ca: string): Promise<string> => {
    const options = {
      headers: { host: "shop.test" },
      tls: { ca, serverName: "shop.test" },
      keepalive: false,
      proxy: false,
    };
    return (await fetch(`https://${address}/`, options as BunFetchRequestInit)).text();
  };

  beforeAll(async () => {
    segment = new NetworkSegment(4);
    outside = testDirectory();
    for (const { name, inside } of segment.machines) {
      const flags = ["--node-name", name, "--node-lease-duration-seconds", "25", "--etcd-listen", "0.0.0.0:2379"];
      nodes[name] = new Cluster(flags, { bind: "0.0.0.0", wrap: inside });
    }
    const m1 = nodes["m1"]!;
    await m1.start();
    await importBusybox(m1);
    await Promise.all([joinAs("m2", "server").then(() => joinAs("m3", "server")), joinAs("m4", "worker")]);
    await m1.must(["apply", "-f", "-"], { stdin: site });
    await m1.must([
      "create",
      "clusterrolebinding",
      "ci",
      "--clusterrole=cluster-admin",
      "--serviceaccount=default:default",
    ]);
    await m1.must(["wait", "--for=condition=Ready", "--timeout=170s", "pod/web"]);
    await eventually(
      "the site is up",
      async () => (await visit(hosts().server, await agent("certs", "ingress-ca"))) === "hello\n",
    );
    await agent("user", "add", "jane", "--role", "view");
    await agent("snapshot", "save", join(outside, "before.db"), ...local());
    await agent("backup", "create", "--to", `node:m1:${outside}/target`, ...passwordFlag(oldPassword));
    oldCa = readFileSync(join(m1.dataDirectory, "pki/ca.crt"), "utf8");
  });

  afterAll(async () => {
    for (const node of Object.values(nodes)) await node[Symbol.asyncDispose]();
    segment[Symbol.dispose]();
  });

  test("finds only the known credential types, which authenticate on every port", async () => {
    await restic("_cluster", oldPassword, "restore", "latest", "--tag", "part=state", "--target", outside);
    const disks = ["m2", "m3", "m4"].flatMap((name) => scanDirectoryForSecrets(nodes[name]!.dataDirectory));
    const backup = scanDirectoryForSecrets(join(outside, "state"));
    const saved = [
      ...(await scanSnapshotForSecrets(join(outside, "before.db"), disks)),
      ...(await scanSnapshotForSecrets(join(outside, "state/cluster.db"), backup)),
    ];
    loot = [...disks, ...backup, ...saved];
    const { cluster } = JSON.parse(readFileSync(join(nodes["m3"]!.dataDirectory, "node.json"), "utf8"));
    const subjects = [{ commonName: "kube-apiserver", organizations: ["system:masters"] }, peerCertificate(cluster)];
    credentials = [
      ...(await forgeCredentials(loot, subjects)),
      { source: "bootstrap token", token: "abcdef.0123456789abcdef" },
    ];

    const locations = new Set(loot.filter(({ type }) => type === "opaque").map(({ location }) => location));
    expect(
      [...locations].filter((location) => !Object.values(opaqueKinds).some((kind) => kind.test(location))),
    ).toEqual([]);
    expect(await portsAcceptingCredentials(credentials, hosts())).toEqual(
      expect.arrayContaining([
        "API: pki/ca.key",
        "API: pki/service-account.key",
        "API: pki/kubelet.key",
        "API: secret:default/ci/token",
        "API: bootstrap token",
        "Raft: pki/peer-ca.key",
        "etcd: pki/etcd-ca.key",
        "server's kubelet: pki/kubelet-client-ca.key",
        "worker's kubelet: pki/kubelet-client-ca.key",
      ]),
    );
    // The snapshot and the backup come from m1, but do not identify it.
    expect(await pathsAcceptingStolenKeys(loot, hosts().server, Object.keys(nodes))).toEqual([
      "certificates of m4",
      ...["m2", "m3", "m4"].map((name) => `membership of ${name}`),
    ]);
  });

  test("is the subject of a warning once the stolen server is removed", async () => {
    await nodes["m3"]!.crash();
    const remove = () => nodes["m1"]!.cli(["member", "remove", "m3"]).then((result) => result.code === 0 && result);
    expect((await eventually("m3 is removed", remove)).stderr).toContain("agent rotate-credentials");
    expect((await problem("RemovedServerHasKeys")).remedy).toContain('"agent rotate-credentials"');
  });

  test("loses its connections in an interrupted rotation, while the application keeps serving", async () => {
    const streams = await Promise.all([
      send(api("/api/v1/secrets?watch=1"), forged("pki/ca.key")),
      send(api("/api/v1/pods?watch=1"), forged("pki/ca.key")),
      send(api("/api/v1/secrets?watch=1"), forged("pki/service-account.key")),
      send(
        `https://${hosts().worker}:10250/containerLogs/default/web/web?follow=true`,
        forged("pki/kubelet-client-ca.key"),
      ),
    ]);
    const etcd = callEtcd(hosts().server, forged("pki/etcd-ca.key"), "Watch/Watch");
    expect([...streams.map(({ status }) => status), await etcd.isAnswered]).toEqual([200, 200, 200, 200, true]);
    const open = new Set([...streams.map((each) => each.text().catch(() => "")), etcd.closed]);
    for (const each of open) void each.then(() => open.delete(each));

    let isOver = false;
    const keepDoing = async (pauseMs: number, action: () => Promise<unknown>) => {
      for (; !isOver; await Bun.sleep(pauseMs)) await action();
    };
    const ingressCa = await agent("certs", "ingress-ca");
    const answers = new Set<string>();
    const minted: Credential[] = [];
    const oldToken = await podToken();
    const background = Promise.all([
      ...Object.values(hosts()).map((host) =>
        keepDoing(200, async () => answers.add(await visit(host, ingressCa).catch(String))),
      ),
      keepDoing(3_000, () =>
        Promise.allSettled(["pki/ca.key", "pki/service-account.key"].map((key) => mint(forged(key), minted))),
      ),
    ]);
    try {
      const command = (name: string) => [agentPath, "rotate-credentials", "--yes", "-o", "json", ...local(name)];
      const first = Bun.spawn([...machineOf("m1").inside(command("m1"))], { stdout: "ignore", stderr: "ignore" });
      const signing = async () => (await agent("certs", "show", "--all")).includes("the new CA is signing");
      await eventually("the new CAs sign", signing, waitMs, 2_000).finally(() => first.kill());
      // A kubelet could save the new keys to the thief's repository.
      for (const host of Object.values(hosts())) {
        const save = () => send(`https://${host}:10250/backups/save`, forged("pki/kubelet-client-ca.key"), {});
        expect(await (await eventually("the kubelet responds", save)).text()).toContain(
          "is replacing the keys of this node",
        );
      }
      await problem("CredentialRotationIncomplete");
      const resumed = await run(machineOf("m2").inside(command("m2")), { timeoutMs: 480_000 });
      expect(resumed.code, resumed.stderr).toBe(0);
      report = JSON.parse(resumed.stdout) as RotationReport;
    } catch (error) {
      for (const [name, { output }] of Object.entries(nodes)) console.error(`${name}:\n${output.slice(-5000)}`);
      throw error;
    } finally {
      isOver = true;
      await background;
    }
    expect([...answers]).toEqual(["hello\n"]);
    expect(open.size).toBe(0);
    expect(new Set(minted.map(({ source }) => source)).size).toBe(4);
    credentials = [...credentials, ...minted, { source: "the pod", token: oldToken }];
    const newCa = await agent("certs", "ingress-ca");
    expect(newCa).not.toBe(ingressCa);
    for (const ca of [newCa, ingressCa]) await eventually("the site is trusted", () => visit(hosts().server, ca));
  });

  /** Uses an old credential to get new ones in every way that the API offers to an administrator. */
  async function mint(credential: Credential, minted: Credential[]): Promise<void> {
    type Answer = Partial<Record<"status" | "data", { readonly token?: string }>> & { readonly certificate?: string };
    const ask = async (path: string, body?: object) =>
      (await (await send(api(path), credential, body)).json()) as Answer;
    const { key, publicKey } = createKey();
    const { certificate: cert } = await ask("/kubun/v1/users", { name: "mallory", publicKey });
    if (cert) minted.push({ source: "agent user add", tls: { cert, key } });
    const { status } = await ask("/api/v1/namespaces/default/serviceaccounts/default/token", { spec: {} });
    if (status?.token) minted.push({ source: "a TokenRequest", token: status.token });
    const { data } = await ask("/api/v1/namespaces/default/secrets/ci");
    if (data?.token) minted.push({ source: "a token Secret", token: atob(data.token) });
    await ask("/kubun/v1/tokens", {});
    const exec = await send(`https://${hosts().worker}:10250/run/default/web/web?cmd=cat+${tokenPath}`, credential, {});
    if (exec.ok) minted.push({ source: "the kubelet", token: await exec.text() });
  }

  test("has no credential that still works on any port", async () => {
    expect(await portsAcceptingCredentials(credentials, hosts())).toEqual([]);
    expect(await pathsAcceptingStolenKeys(loot, hosts().server, Object.keys(nodes))).toEqual([]);
    expect(await read<unknown[]>("token", "list")).toEqual([]);
    const published = await agent("get", "nodes", "-o", "json");
    expect(published).toContain("probeKey");
    expect(valuesOf("networkKey").map((seed) => published.includes(keyPairOf(seed, "").key))).toEqual(
      Array(6).fill(false),
    );
  });

  test("opens no later snapshot or backup, and finds none of its keys still in use", async () => {
    const after = join(outside, "after.db");
    await agent("snapshot", "save", after, ...local());
    expect(
      (await scanSnapshotForSecrets(after, loot))
        .map(({ location }) => location)
        .filter((location) => location.startsWith("secret:")),
    ).toEqual([]);
    const disks = ["m1", "m2", "m4"].flatMap((name) => scanDirectoryForSecrets(nodes[name]!.dataDirectory));
    const stolen = new Set(
      loot.filter(({ type }) => type === "privateKey" || type === "jwt").map(({ value }) => value),
    );
    const kept = [...disks, ...(await scanSnapshotForSecrets(after, disks))].filter(({ value }) => stolen.has(value));
    expect(kept.map(({ location }) => location)).toEqual([]);

    const old = readdirSync(join(outside, "target"));
    const snapshotsIn = (name: string) => readdirSync(join(outside, "target", name, "snapshots"));
    const before = old.map(snapshotsIn);
    await agent("backup", "create");
    expect(old.map(snapshotsIn)).toEqual(before);
    const created = readdirSync(join(outside, "target")).filter((name) => !old.includes(name));
    expect([created.length, valuesOf("backupPassword").length]).toEqual([2, 2]);
    for (const name of created) {
      for (const password of valuesOf("backupPassword"))
        expect((await restic(name, password, "snapshots")).stderr).toContain("wrong password");
    }
  });

  test("leaves the administrator with both backups, a working pod, and a list of what else to replace", async () => {
    const names = (await backups()).map(({ metadata }) => metadata.name).sort();
    for (const [index, password] of [oldPassword, report.backupPassword!].entries())
      expect(await agent("backup", "list", "--from", join(outside, "target"), ...passwordFlag(password))).toContain(
        names[index]!,
      );
    await agent("backup", "verify", names[0]!);
    const reused = await nodes["m1"]!.cli(["backup", "create", ...passwordFlag(oldPassword)]);
    expect(reused.stderr).toContain("has replaced this password");

    // Most clients reread their token, but not ca.crt.
    const asPod = { headers: { authorization: `Bearer ${await podToken()}` }, tls: { ca: oldCa }, proxy: false };
    expect((await fetch(api("/api"), asPod as BunFetchRequestInit)).status).toBe(200);
    expect(Object.fromEntries(report.remaining.map(({ type, items }) => [type, items]))).toMatchObject({
      Secrets: ["default/shop"],
      Users: expect.arrayContaining(["jane"]),
    });
  });

  test("cannot prevent the recovered server from joining with a new token", async () => {
    await nodes["m1"]!.must(["wait", "node/m3", "--for=condition=Ready=Unknown", "--timeout=170s"]);
    await joinAs("m3", "server");
    await agent("encryption", "export", join(outside, "keys"), ...local());
    const isAboutKeys = ({ code }: { readonly code: string }) => /Keys|Credential|Certificate|Node|Network/.test(code);
    await eventually(
      "the status is clean",
      async () => expect((await problems()).filter(isAboutKeys)).toEqual([]) ?? true,
      waitMs,
    );
  });
});
