/** Loads a server's authentication and authorization settings at startup, and reloads them when their files change. */
import { loadKubeconfig } from "#api/client/io.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { AuthSettings, ApiServer } from "#apiserver/index.ts";
import { type Cancel, parseDuration, repeat, type World } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { ConfigError } from "../../config/config-error.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { readAccessConfig } from "../../config/user-files/access-config.ts";

export const accessSettings = defineHostComponent({
  name: "access-control",
  runsIn: "agent",
  start: async ({ config }) => startedComponent(await loadAccessSettings(config)),
});

/** Rejects with `ConfigError`. */
export async function loadAccessSettings(config: NodeConfig): Promise<AuthSettings> {
  const { authentication, algorithms, authorization } = readAccessConfig(config);
  const { tokenWebhookConfigFile: webhook, tokenWebhookVersion: version, tokenWebhookCacheMs: cacheMs } = config;
  return {
    authentication: {
      anonymous: authentication.anonymous,
      bootstrapTokens: config.bootstrapTokenAuth === "true",
      jwt: { issuers: authentication.jwt ?? [], algorithms },
      ...(webhook ? { webhook: { server: await loadAuthWebhookConfig(webhook), version, cacheMs } } : {}),
    },
    authorization: await Promise.all(authorization.authorizers.map(modeOf)),
  };
}

type Authorizer = ReturnType<typeof readAccessConfig>["authorization"]["authorizers"][number];
type Mode = AuthSettings["authorization"][number];

async function modeOf({ type, name, webhook }: Authorizer): Promise<Mode> {
  if (webhook === undefined) return { type: type as "Node" | "RBAC" };
  const ms = (text: string): number => parseDuration(text) ?? 0;
  return {
    type: "Webhook",
    webhook: {
      name,
      server: await loadAuthWebhookConfig(webhook.connectionInfo.kubeConfigFile ?? ""),
      timeoutMs: ms(webhook.timeout),
      authorizedMs: webhook.cacheAuthorizedRequests ? ms(webhook.authorizedTTL) : 0,
      unauthorizedMs: webhook.cacheUnauthorizedRequests ? ms(webhook.unauthorizedTTL) : 0,
      version: webhook.subjectAccessReviewVersion,
      deniesOnFailure: webhook.failurePolicy === "Deny",
      matchConditions: webhook.matchConditions ?? [],
    },
  };
}

type ReviewServer = NonNullable<AuthSettings["authentication"]["webhook"]>["server"];

/** Reads a webhook's URL and credentials from its kubeconfig. */
export async function loadAuthWebhookConfig(path: string): Promise<ReviewServer> {
  const { connection, credentials } = await loadKubeconfig(path).catch((error: unknown) => {
    throw new ConfigError(`webhook kubeconfig ${path}: ${(error as Error).message}`, { cause: error });
  });
  const { ca, cert, key, token, serverName, insecureSkipTlsVerify } = credentials;
  if (!connection.server.startsWith("https://")) {
    throw new ConfigError(`webhook kubeconfig ${path}: the server must be a URL with https://`);
  }
  if (credentials.impersonation) throw new ConfigError(`webhook kubeconfig ${path}: "as" is not supported; remove it`);
  return {
    url: connection.server,
    trust: {
      ...(ca ? { caBundle: Buffer.from(ca).toString("base64") } : {}),
      ...(cert && key ? { client: { cert, key } } : {}),
      ...(insecureSkipTlsVerify ? { isInsecure: true } : {}),
    },
    ...(serverName ? { serverName } : {}),
    ...(token ? { token } : {}),
  };
}

const periodMs = 10_000;

/** Polls the files and applies changes. If a file is invalid, the server keeps its previous settings. */
export function watchAccessConfig(
  config: NodeConfig,
  { log, clock }: Pick<World, "clock" | "log">,
  of: { readonly apiServer: Pick<ApiServer, "configureAccess">; readonly settings: AuthSettings },
): { readonly stop: Cancel; readonly problems: () => readonly ComponentProblem[] } {
  const { authenticationConfigFile, authorizationConfigFile, oidcCaFile } = config;
  const { tokenWebhookConfigFile, accessWebhookConfigFile } = config;
  const files = [authenticationConfigFile, authorizationConfigFile, oidcCaFile];
  if (![...files, tokenWebhookConfigFile, accessWebhookConfigFile].some(Boolean))
    return { stop: () => {}, problems: () => [] };
  let known = JSON.stringify(of.settings);
  let lastProblem: string | undefined;
  const stop = repeat(clock, periodMs, async () => {
    try {
      const settings = await loadAccessSettings(config);
      const text = JSON.stringify(settings);
      lastProblem = undefined;
      if (text === known) return;
      of.apiServer.configureAccess(settings);
      known = text;
      log.warn("reloaded the authentication and authorization configuration");
    } catch (error) {
      const { message } = error as Error;
      if (message !== lastProblem)
        log.error("failed to reload the authentication and authorization configuration", { error: message });
      lastProblem = message;
    }
  });
  return {
    stop,
    problems: () => (lastProblem === undefined ? [] : [{ code: "AccessConfigInvalid", detail: lastProblem }]),
  };
}
