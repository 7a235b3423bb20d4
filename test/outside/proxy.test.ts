/** A node whose only way out is a forward proxy, which alone can resolve the names, with a private CA in the system's store. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createCa, issueCertificate } from "#lib/pki/index.ts";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { goTo, openBrowserPage, serverOrigin } from "../e2e/dashboard/sample.ts";
import { Cluster, skipReason } from "../e2e/harness.ts";
import { busyboxImage, importBusybox } from "../e2e/images.ts";
import { launchBrowser } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { freePort } from "../support/free-ports.ts";
import { cannotRun, noCondaPackage, noTool } from "../support/skip.ts";
import { giteaUser, startGitea } from "./gitea.ts";
import { s3Keys, sharedDirectory, startMinio, startNtfy, startProgram, withFile } from "./programs.ts";

const dnsNames = ["git.example", "s3.example", "ntfy.example"];
const missing = [noTool("tinyproxy"), ...(["gitea", "minio-server", "ntfy"] as const).map(noCondaPackage)];

describe.skipIf(cannotRun(skipReason, ...missing))("behind a proxy", () => {
  const stack = new AsyncDisposableStack();
  const directory = sharedDirectory();
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text, { mode: 0o644 });
    return join(directory, name);
  };
  let cluster: Cluster;
  let gitea: Awaited<ReturnType<typeof startGitea>>;
  let idToken: string;
  let proxy: string;

  async function agent(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await cluster.cli(words);
    expect({ code, stderr }).toMatchObject({ code: 0 });
    return stdout + stderr;
  }

  beforeAll(async () => {
    const common = { commonName: "test", nowMs: Date.now(), validDays: 1 };
    const authority = await createCa(common);
    const pair = await issueCertificate(authority, { ...common, commonName: "server", dnsNames, usages: ["server"] });
    write("public.crt", pair.certificate);
    write("private.key", pair.key);
    const store = "/etc/ssl/certs/ca-certificates.crt";
    await mustRun(["mount", "--bind", write("store", readFileSync(store, "utf8") + authority.certificate), store]);

    const port = freePort();
    const hosts = withFile("/etc/hosts", `127.0.0.1 ${dnsNames.join(" ")}\n`);
    const config = write("tinyproxy.conf", `Listen 127.0.0.1\nPort ${port}\nBasicAuth site secret\n`);
    stack.use(await startProgram([...hosts, cachedTool("tinyproxy")!, "-d", "-c", config], port));
    proxy = `http://site:secret@127.0.0.1:${port}`;

    gitea = stack.use(await startGitea(directory));
    const login = await gitea.signIn();
    ({ idToken } = login);
    const oidc = [
      "--oidc-issuer-url",
      login.issuer,
      "--oidc-client-id",
      login.clientId,
      "--oidc-username-claim",
      "email",
    ];
    const variables = [
      ...["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE", "HTTPS_PROXY"].map((name) => `--unset=${name}`),
      `https_proxy=${proxy}`,
      `AWS_ACCESS_KEY_ID=${s3Keys.accessKeyId}`,
      `AWS_SECRET_ACCESS_KEY=${s3Keys.secretAccessKey}`,
    ];
    cluster = stack.use(new Cluster(oidc, { wrap: (command) => ["env", ...variables, ...command] }));
    await cluster.start();
  });
  afterAll(() => stack.disposeAsync());

  test("the API server accepts Gitea's ID token", async () => {
    const whoami = [
      "auth",
      "whoami",
      "--kubeconfig=/dev/null",
      "--server=https://127.0.0.1:6443",
      "--insecure-skip-tls-verify",
    ];
    expect(await cluster.must([...whoami, `--token=${idToken}`])).toContain("ada@example.com");
  });

  test.skipIf(cannotRun(noTool("chromium")))("the dashboard signs in with Gitea's ID token", async () => {
    await agent("create", "clusterrolebinding", "ada", "--clusterrole=view", "--user=ada@example.com");
    await using browser = await launchBrowser(cachedTool("chromium")!);
    const { page, faults } = await openBrowserPage(browser, `${serverOrigin}/ui/objects/services`);
    await page.getByLabel("Or paste a token").fill(idToken);
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.getByText("ada@example.com").waitFor();
    await page.getByRole("row").getByText("kubernetes", { exact: true }).waitFor();
    // Only the watch, which sends the token in its handshake, can bring this row.
    const watched = page.waitForEvent("websocket", (socket) => socket.url().includes("/configmaps?"));
    await goTo(page, "objects/configmaps");
    const frame = (await watched).waitForEvent("framereceived");
    await agent("create", "configmap", "later");
    await frame;
    await page.getByRole("link", { name: "later" }).waitFor();
    expect(faults).toEqual([]);
  });

  test("a private image of Gitea is pulled with its Secret, and refused without", async () => {
    const image = `${gitea.host}/ada/tool:latest`;
    const { username, password } = giteaUser;
    await importBusybox(cluster);
    await agent("image", "save", busyboxImage, "-o", join(directory, "image.tar"));
    const copy = [`--dest-creds=${username}:${password}`, `docker-archive:${directory}/image.tar`, `docker://${image}`];
    await mustRun(["skopeo", "--insecure-policy", "copy", "--dest-tls-verify=false", ...copy], {
      env: { HTTPS_PROXY: proxy },
    });
    const login = [`--docker-server=${gitea.host}`, `--docker-username=${username}`, `--docker-password=${password}`];
    await cluster.must(["create", "secret", "docker-registry", "gitea", ...login]);
    const run = (name: string, spec: object) =>
      cluster.must([
        "run",
        name,
        `--image=${image}`,
        "--restart=Never",
        `--overrides=${JSON.stringify({ spec })}`,
        "--command",
        "true",
      ]);
    const until = (name: string, text: string) =>
      eventually(`${name}: ${text}`, async () => {
        const status = await cluster.must(["get", "pod", name, "-o", "jsonpath={.status}"]);
        return status.includes(text) || Promise.reject(new Error(status));
      });
    for (const name of ["first", "again"]) {
      await run(name, { imagePullSecrets: [{ name: "gitea" }] });
      await until(name, "Succeeded");
    }
    await run("stranger", {});
    await until("stranger", "pull access denied");
  });

  test("alerts reach ntfy", async () => {
    const { port } = stack.use(
      await startNtfy({ NTFY_CERT_FILE: join(directory, "public.crt"), NTFY_KEY_FILE: join(directory, "private.key") }),
    );
    expect(await agent("alert", "add", "phone", `https://ntfy.example:${port}/topic`)).toContain("has accepted");
  });

  test("snapshots, backups and downloads reach S3", async () => {
    const { port, request } = stack.use(await startMinio(directory));
    const bucket = `https://127.0.0.1:${port}/bucket`;
    const endpoint = `https://s3.example:${port}`;
    await request(bucket, { method: "PUT" });
    await agent("snapshot", "save", "s3://bucket/snapshots", "--s3-endpoint", endpoint);
    await agent(
      "backup",
      "create",
      "--to",
      `s3:${endpoint}/bucket/backups`,
      "--password-file",
      write("password", "correct horse battery"),
    );
    const listing = await (await request(`${bucket}?list-type=2`)).text();
    expect(listing).toMatch(/<Key>backups\/.*snapshots\/.*<Key>snapshots\//);

    const Statement = [
      { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::bucket/a.yaml" },
    ];
    await request(`${bucket}?policy`, { method: "PUT", body: JSON.stringify({ Version: "2012-10-17", Statement }) });
    await request(`${bucket}/a.yaml`, {
      method: "PUT",
      body: "{ apiVersion: v1, kind: ConfigMap, metadata: { name: a } }",
    });
    expect(await agent("apply", "-f", `${endpoint}/bucket/a.yaml`)).toContain("configmap/a created");
  });
});
