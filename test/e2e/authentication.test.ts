/** Tests external identity providers, webhooks that deny everything, and a kubelet with a bootstrap token. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "../support/test-directory.ts";
import { type IssuerServer, startIssuer } from "../integration/apiserver/issuer-server.ts";
import { startReviewWebhook } from "../integration/apiserver/review-webhook.ts";
import { eventually } from "../support/eventually.ts";
import { newKeyAndCsr } from "../support/certificate-request.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

const directory = testDirectory();
const files = {
  authentication: join(directory, "authentication.yaml"),
  authorization: join(directory, "authorization.yaml"),
};

/** JSON is YAML. */
const write = (file: keyof typeof files, content: object) => {
  const kind = file === "authentication" ? "AuthenticationConfiguration" : "AuthorizationConfiguration";
  writeFileSync(files[file], JSON.stringify({ apiVersion: "apiserver.config.k8s.io/v1", kind, ...content }));
};
const builtIn = [
  { type: "Node", name: "node" },
  { type: "RBAC", name: "rbac" },
];

describe.skipIf(cannotRun(skipReason))("authentication and authorization configuration", () => {
  const flags = ["--authentication-config", files.authentication, "--authorization-config", files.authorization];
  const cluster = new Cluster(["--runtime", "simulated", "--disable", "proxy,dns", ...flags]);
  let issuer: IssuerServer;

  beforeAll(async () => {
    issuer = await startIssuer();
    write("authentication", { jwt: [issuer.configuration()] });
    write("authorization", { authorizers: builtIn });
    await cluster.start();
  });
  afterAll(async () => {
    issuer?.[Symbol.dispose]();
    await cluster[Symbol.asyncDispose]();
  });

  /** Runs kubectl without the administrator's certificate. */
  const withToken = (token: string, ...args: string[]) => {
    const ca = join(cluster.dataDirectory, "pki/ca.crt");
    const server = ["--kubeconfig", "/dev/null", "--server", "https://127.0.0.1:6443", "--certificate-authority", ca];
    return cluster.kubectl([...server, "--token", token, ...args]);
  };

  test("kubectl --token works with the token of an OpenID Connect issuer", async () => {
    const token = await issuer.sign({ groups: ["dev"] });
    const who = await withToken(token, "auth", "whoami", "-o", "json");
    expect(JSON.parse(who.stdout).status.userInfo).toMatchObject({
      username: "oidc:ada",
      groups: ["dev", "system:authenticated"],
    });
    expect((await withToken(token, "get", "pods")).stderr).toContain('User "oidc:ada" cannot list resource "pods"');
    await cluster.must(["create", "clusterrolebinding", "dev", "--clusterrole", "view", "--group", "dev"]);
    expect((await withToken(token, "get", "pods")).code).toBe(0);
    expect((await withToken(`${token}x`, "get", "pods")).stderr).toContain("You must be logged in to the server");
  });

  test("a deny-all webhook locks out no administrator, and can be removed by editing its file", async () => {
    using webhook = await startReviewWebhook(() => ({ allowed: false, denied: true, reason: "never" }));
    const kubeconfig = join(directory, "webhook.yaml");
    const { url, trust } = webhook.server;
    const clusters = [{ name: "hook", cluster: { server: url, "certificate-authority-data": trust.caBundle } }];
    const contexts = [{ name: "hook", context: { cluster: "hook" } }];
    writeFileSync(kubeconfig, JSON.stringify({ "current-context": "hook", clusters, contexts }));
    const connectionInfo = { type: "KubeConfigFile", kubeConfigFile: kubeconfig };
    const settings = { timeout: "3s", subjectAccessReviewVersion: "v1", failurePolicy: "Deny", connectionInfo };
    const token = await issuer.sign();
    const mayAsk = async () => (await withToken(token, "get", "--raw", "/api")).code === 0;
    expect(await mayAsk()).toBe(true);
    write("authorization", { authorizers: [{ type: "Webhook", name: "hook", webhook: settings }, ...builtIn] });
    await eventually("the webhook refuses", async () => !(await mayAsk()), 30_000);
    await cluster.must(["create", "deployment", "web", "--image", "example.com/web"]);
    await eventually("controllers, scheduler and kubelet work", async () =>
      (await cluster.must(["get", "pods"])).includes("Running"),
    );
    write("authorization", { authorizers: builtIn });
    await eventually("the webhook is gone", mayAsk, 30_000);
  });

  test("a kubelet gets its certificate with a bootstrap token, and loses it with its Node", async () => {
    const secret = {
      apiVersion: "v1",
      kind: "Secret",
      type: "bootstrap.kubernetes.io/token",
      metadata: { name: "bootstrap-token-abcdef", namespace: "kube-system" },
      stringData: {
        "token-id": "abcdef",
        "token-secret": "0123456789abcdef",
        "usage-bootstrap-authentication": "true",
        "auth-extra-groups": "system:bootstrappers:machines",
      },
    };
    await cluster.must(["create", "-f", "-"], { stdin: JSON.stringify(secret) });
    const csrs = "system:certificates.k8s.io:certificatesigningrequests";
    for (const role of ["system:node-bootstrapper", `${csrs}:nodeclient`]) {
      const group = "system:bootstrappers:machines";
      await cluster.must(["create", "clusterrolebinding", role, "--clusterrole", role, "--group", group]);
    }
    const names = [{ O: ["system:nodes"] }, { CN: ["system:node:machine"] }];
    const signer = "kube-apiserver-client-kubelet";
    const made = await newKeyAndCsr({ name: "machine", subject: names as never, signer });
    const request = { apiVersion: "certificates.k8s.io/v1", kind: "CertificateSigningRequest", ...made.request };
    const file = join(directory, "request.json");
    writeFileSync(file, JSON.stringify(request));
    const created = await withToken("abcdef.0123456789abcdef", "create", "--validate=false", "-f", file);
    expect(created.stderr).toBe("");
    const certificate = await eventually("the certificate is there", async () => {
      const text = await cluster.must(["get", "csr", "machine", "-o", "jsonpath={.status.certificate}"]);
      return text === "" ? undefined : Buffer.from(text, "base64").toString();
    });
    const tls = { cert: certificate, key: made.privateKey, rejectUnauthorized: false };
    const call = async (method: string, body?: object) => {
      const init = { method, ...(body ? { body: JSON.stringify(body) } : {}), tls, keepalive: false };
      return (await fetch(`https://127.0.0.1:6443/api/v1/nodes${body ? "" : "/machine"}`, init)).status;
    };
    expect(await call("POST", { metadata: { name: "machine" } })).toBe(201);
    expect(await call("GET")).toBe(200);
    await cluster.must(["delete", "node", "machine"]);
    expect(await call("GET")).toBe(401);
  });
});
