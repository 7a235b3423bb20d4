/** `agent user` on two servers and a worker. The tests share the cluster, and run in order. */
import { afterAll, describe, expect, test } from "bun:test";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadKubeconfig } from "#api/client/io.ts";
import type { UserCredential } from "#api/kubun/index.ts";
import { newCsr } from "../support/certificate-request.ts";
import { eventually } from "../support/eventually.ts";
import { openStream } from "../support/open-stream.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { Cluster, skipReason } from "./harness.ts";

describe.skipIf(cannotRun(skipReason))("agent user", () => {
  const flags = ["--runtime", "simulated", "--disable", "proxy,dns"];
  const nodes = [1, 2, 3].map((n) => new Cluster(["--node-name", `n${n}`, ...flags], { bind: `127.0.0.${n}` }));
  const [n1, n2, worker] = nodes as [Cluster, Cluster, Cluster];
  afterAll(() => Promise.all(nodes.map((each) => each[Symbol.asyncDispose]())));
  const directory = testDirectory();
  const fileOf = (name: string) => join(directory, name);

  async function agent(command: string, { saveAs = "output", on = n1 } = {}): Promise<string> {
    const { code, stdout, stderr } = await on.cli(command.split(" "));
    if (code !== 0) throw new Error(stderr);
    writeFileSync(fileOf(saveAs), stdout);
    return stdout + stderr;
  }
  async function open(name: string, node: number, port: number, path = "/healthz") {
    const { cert, key } = (await loadKubeconfig(fileOf(name))).credentials;
    return openStream({ host: `127.0.0.${node}`, port, pair: { certificate: cert!, key: key! } }, path);
  }
  const list = async () => JSON.parse(await agent("user list -o json")) as readonly UserCredential[];

  test("prints a kubeconfig for kubectl, and a fix for Pod Security that works", async () => {
    await n1.start();
    const token = async (role: string) => (await n1.cli(["token", "create", "--role", role])).stdout.trim();
    await n2.join("127.0.0.1", await token("server"));
    await worker.join("127.0.0.1", await token("worker"));
    await n1.must(["run", "old", "--image=example.com/x", "--privileged"]);
    expect(await n1.cli("user add jane --role edit -n default".split(" "))).toMatchObject({
      code: 1,
      stdout: "",
      stderr: expect.stringMatching(/by entering these pods.*\n {2}old: privileged/),
    });
    await n1.must(["delete", "pod", "old", "--force"]);
    await agent("user add jane --role edit -n default --ttl 30d", { saveAs: "jane" });
    await n1.must(["--kubeconfig", fileOf("jane"), "create", "configmap", "hello"]);
    const privileged = ["--kubeconfig", fileOf("jane"), "run", "root", "--image=example.com/x", "--privileged"];
    expect((await n1.kubectl(privileged)).stderr).toContain("violates PodSecurity");
    expect(await agent("user add jane --role edit -n default")).not.toContain("Warning");
    const { id } = (await list()).find(({ name }) => name === "jane")!;
    await eventually("the audit event", async () =>
      readFileSync(join(n1.dataDirectory, "audit/audit.log"), "utf8").includes(id),
    );
  });

  test("lists the credentials from every source", async () => {
    await agent("kubeconfig --user bob --group system:masters", { saveAs: "bob", on: n2 });
    const request = await newCsr({ name: "carol", subject: [{ CN: ["carol"] }], signer: "kube-apiserver-client" });
    writeFileSync(
      fileOf("csr"),
      JSON.stringify({ apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest", ...request }),
    );
    await n1.must(["create", "-f", fileOf("csr")]);
    await n1.must(["certificate", "approve", "carol"]);
    await n1.must(["wait", "csr/carol", "--for=jsonpath={.status.certificate}"]);
    expect((await list()).map(({ name, source }) => `${name} ${source}`)).toEqual([
      "bob kubeconfig",
      "carol csr",
      "jane user-add",
      "jane user-add",
      "kubernetes-admin server",
      "kubernetes-admin server",
    ]);
  });

  test("revokes a user on every server and kubelet", async () => {
    await agent(`snapshot save ${fileOf("before.db")}`);
    using watch = await open("bob", 2, 6443, "/api/v1/secrets?watch=1");
    using _ = await open("bob", 3, 10250);
    await eventually("all confirmations", async () => !(await agent("user revoke bob")).includes("did not confirm"));
    for (const node of [1, 2, 3]) {
      for (const port of [6443, 10250]) await expect(open("bob", node, port)).rejects.toThrow("HTTP/1.1 401");
    }
    await eventually("the end of the watch", async () => watch.state === "aborted");
  });

  test("revocation closes kubectl watch, attach and port-forward streams", async () => {
    await agent("user add dave --role edit -n default", { saveAs: "dave" });
    await n1.must(["run", "web", "--image=example.com/web"]);
    await n1.must(["wait", "pod/web", "--for=condition=Ready", "--timeout=120s"]);
    const commands = ["get secrets --watch", "attach web", "port-forward web :80"];
    const running = commands.map((each) => n1.kubectl(["--kubeconfig", fileOf("dave"), ...each.split(" ")]));
    let ended = 0;
    for (const each of running) void each.then(() => ended++);
    const audit = () => readFileSync(join(n1.dataDirectory, "audit/audit.log"), "utf8");
    await eventually("three streams", async () => audit().match(/"ResponseStarted".*"dave"/g)?.length === 3);
    expect(ended).toBe(0);
    await agent("user revoke dave");
    await eventually("the end of the commands", async () => ended === 3);
  });

  test("replaces a leaked admin.kubeconfig, and names a node that is down", async () => {
    copyFileSync(join(n2.dataDirectory, "admin.kubeconfig"), fileOf("leaked"));
    await worker.stop();
    expect(await agent("user revoke kubernetes-admin")).toContain("node n3 did not confirm");
    for (const on of [n1, n2]) await agent("get nodes", { on });
    await expect(open("leaked", 1, 6443)).rejects.toThrow("HTTP/1.1 401");
    await worker.start();
    await expect(open("leaked", 3, 10250)).rejects.toThrow("HTTP/1.1 401");
  });

  test("closes the watches of a worker that is removed", async () => {
    copyFileSync(join(worker.dataDirectory, "kubelet.kubeconfig"), fileOf("worker"));
    using watch = await open("worker", 2, 6443, "/api/v1/services?watch=1");
    await agent("delete node n3");
    await eventually("the end of the watch", async () => watch.state === "aborted");
  });

  test("status warns before a credential in use expires", async () => {
    await agent("user add ci --role view --ttl 30s", { saveAs: "ci" });
    await agent(`get pods --kubeconfig ${fileOf("ci")}`);
    const warns = async () => (await n1.cli(["status", "-o", "json"])).stdout.includes("UserCredentialExpiring");
    await eventually("the warning", warns);
  });

  test("a restore on the same server undoes no revocation", async () => {
    await agent("user revoke jane");
    for (const node of nodes.toReversed()) await node.stop();
    await agent(`reset --yes --data-dir ${n1.dataDirectory}`);
    await agent(
      `snapshot restore ${fileOf("before.db")} --node-name n1 --missing-nodes remove --data-dir ${n1.dataDirectory}`,
    );
    await n1.start();
    for (const name of ["bob", "jane", "leaked"]) await expect(open(name, 1, 6443)).rejects.toThrow("HTTP/1.1 401");
    await eventually("the removal of the binding", async () => !(await agent("get rolebindings")).includes("jane"));
  });
});
