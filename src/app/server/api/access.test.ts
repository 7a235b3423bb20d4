import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { AuthSettings } from "#apiserver/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { resolveConfig } from "../../config/config.ts";
import { watchAccessConfig, loadAccessSettings } from "./access.host.ts";

const header = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\n";

test("a changed file is reloaded while the server runs, and an invalid one is ignored", async () => {
  const path = join(testDirectory(), "authentication.yaml");
  const write = (text: string) => writeFileSync(path, header + text);
  write("anonymous: { enabled: true }");
  const config = resolveConfig({ authenticationConfig: path });
  const world = createFakeWorld();
  const applied: AuthSettings[] = [];
  const settings = await loadAccessSettings(config);
  const configureAccess = (next: AuthSettings) => void applied.push(next);
  const { stop, problems } = watchAccessConfig(config, world, { apiServer: { configureAccess }, settings });
  await world.advance(60_000);
  expect(applied).toEqual([]);

  write("anonymous: { enabled: false }");
  await world.advance(60_000);
  expect(applied.map(({ authentication }) => authentication.anonymous)).toEqual([{ enabled: false }]);

  write("anonymous: { enabled: maybe }");
  await world.advance(60_000);
  expect(applied).toHaveLength(1);
  const errors = world.logs.filter(({ level }) => level === "error");
  expect(errors.map(({ fields }) => String(fields["error"]))).toEqual([expect.stringContaining("anonymous.enabled")]);
  expect(problems()).toEqual([{ code: "AccessConfigInvalid", detail: expect.stringContaining("anonymous.enabled") }]);

  write("anonymous: { enabled: true }");
  await world.advance(60_000);
  expect(applied).toHaveLength(2);
  expect(problems()).toEqual([]);
  stop();
  write("anonymous: { enabled: false }");
  await world.advance(60_000);
  expect([applied.length, world.pendingTimers]).toEqual([2, 0]);
});

test("a webhook's URL and credentials are loaded from its kubeconfig", async () => {
  const directory = testDirectory();
  const path = join(directory, "hook.yaml");
  writeFileSync(join(directory, "ca.pem"), "CA");
  const cluster = (server: string) => `
current-context: hook
contexts: [{ name: hook, context: { cluster: hook, user: me } }]
clusters: [{ name: hook, cluster: { server: "${server}", certificate-authority: ca.pem, tls-server-name: hook } }]
users: [{ name: me, user: { token: secret } }]`;
  writeFileSync(path, cluster("https://127.0.0.1:8443/review"));
  const flags = { authenticationTokenWebhookConfigFile: path, authorizationWebhookConfigFile: path };
  const { authentication, authorization } = await loadAccessSettings(resolveConfig(flags));
  const server = {
    url: "https://127.0.0.1:8443/review",
    trust: { caBundle: btoa("CA") },
    serverName: "hook",
    token: "secret",
  };
  expect(authentication.webhook).toEqual({ server, version: "v1", cacheMs: 120_000 });
  expect(authorization.at(-1)).toMatchObject({ type: "Webhook", webhook: { server, authorizedMs: 300_000 } });
  writeFileSync(path, cluster("http://127.0.0.1:8443/review"));
  await expect(loadAccessSettings(resolveConfig(flags))).rejects.toThrow("must be a URL with https://");
});
