/** Follows docs/guides/login.md with oauth2-proxy, Gitea and Chromium. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedCondaBinary, cachedTool } from "#scripts/tools.ts";
import { Cluster, skipReason } from "../e2e/harness.ts";
import { busyboxImage, importBinary, importBusybox } from "../e2e/images.ts";
import { createTestKeyPair } from "../integration/ingress/test-proxy.ts";
import { giteaUser, startGitea } from "../outside/gitea.ts";
import { sharedDirectory } from "../outside/programs.ts";
import { launchBrowser } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun, noCondaPackage, noTool } from "../support/skip.ts";
import { askProxy, composeProject } from "./project.ts";

const guide = await Bun.file("docs/guides/login.md").text();
const [file, , annotate] = Array.from(guide.matchAll(/```text\n(.*?)```/gs), ([, text]) => text!);

const script = `mkdir -p /tmp/cgi-bin; echo home > /tmp/index.html
printf '#!/bin/sh\necho Content-Type: text/plain; echo; echo "hello $$HTTP_X_AUTH_REQUEST_EMAIL"' > /tmp/cgi-bin/me
chmod +x /tmp/cgi-bin/me; exec httpd -f -p 80 -h /tmp`;

test.skipIf(cannotRun(skipReason, noTool("chromium"), noCondaPackage("gitea"), noCondaPackage("oauth2-proxy")))(
  "a user signs in once, visits two projects, and signs out of both",
  async () => {
    const certificates = sharedDirectory();
    const { cert, key } = await createTestKeyPair("git.example");
    writeFileSync(join(certificates, "public.crt"), cert, { mode: 0o644 });
    writeFileSync(join(certificates, "private.key"), key, { mode: 0o644 });
    await using gitea = await startGitea(certificates, "0.0.0.0");
    await using cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    await importBinary(cluster, "kubun.local/oauth2-proxy:7", cachedCondaBinary("oauth2-proxy")!, "oauth2-proxy");

    const login = composeProject(cluster, "login");
    login.write(file!);
    const auth = {
      image: "kubun.local/oauth2-proxy:7",
      entrypoint: ["/oauth2-proxy", "--ssl-insecure-skip-verify"],
      extra_hosts: ["git.example:host-gateway"],
    };
    login.write({ services: { auth } }, "compose.override.yaml");
    const { issuer, client_id, client_secret } = await gitea.register("https://login.example.com/oauth2/callback");
    await login.must(
      "env",
      "set",
      `ISSUER=${issuer}`,
      `CLIENT_ID=${client_id}`,
      `CLIENT_SECRET=${client_secret}`,
      `COOKIE_SECRET=${"a".repeat(32)}`,
    );
    await login.must("up", "--wait");
    const mistaken = await cluster.cli([
      "annotate",
      "--dry-run=server",
      "ingressclass",
      "kubun",
      "kubun.dev/global-auth-url=http://auth.login.svc:4180/",
    ]);
    expect(mistaken.stderr).toContain("auth-http.login.svc:4180");
    await cluster.must(annotate!.match(/[^\s\\]+/g)!.slice(2));

    const routes = { shop: { paths: { "/": {}, "/cgi-bin": { login: true } } }, wiki: { login: true } };
    for (const [name, route] of Object.entries(routes)) {
      const { write, must } = composeProject(cluster, name);
      const web = {
        image: busyboxImage,
        init: true,
        command: ["sh", "-c", script],
        "x-kubun": { host: `${name}.example.com`, ...route },
      };
      write({ services: { web } });
      await must("up", "--wait");
    }
    expect(await askProxy("https://shop.example.com/")).toBe("home 200");

    const flags = ["--host-resolver-rules=MAP * 127.0.0.1", "--ignore-certificate-errors", "--no-proxy-server"];
    await using browser = await launchBrowser(cachedTool("chromium")!, flags);
    const page = await browser.newPage();
    const textAt = (url: string) => page.goto(url).then(() => page.locator("body").innerText());
    const [shop = "", wiki = ""] = Object.keys(routes).map((name) => `https://${name}.example.com/cgi-bin/me?a=1&b=2`);
    await page.goto(shop);
    await page.getByRole("button", { name: /Sign in/ }).click();
    await page.locator("#user_name").fill(giteaUser.username);
    await page.locator("#password").fill(giteaUser.password);
    await page.keyboard.press("Enter");
    await page.locator("#authorize-app").click();
    await page.waitForURL(shop);
    expect([await textAt(shop), await textAt(wiki)]).toEqual(Array(2).fill("hello ada@example.com\n"));

    await page.goto("https://login.example.com/oauth2/sign_out");
    for (const url of [shop, wiki]) expect(await textAt(url)).toContain("Sign in with");

    await login.must("stop");
    expect(await askProxy(wiki)).toEndWith("503");
    await eventually(
      "the problem",
      async () => (await cluster.cli(["status"])).stdout.includes("global-auth-url"),
      60_000,
      2000,
    );
  },
);
