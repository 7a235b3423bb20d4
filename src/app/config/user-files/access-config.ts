/**
 * Builds the authentication and authorization configuration from the flags and their files. Webhook kubeconfigs are
 * read later.
 */
import { resolve } from "node:path";
import { formatFieldError } from "#api/index.ts";
import {
  type AuthenticationConfiguration,
  authenticationConfiguration,
  authenticationProblems,
  type AuthorizationConfiguration,
  authorizationConfiguration,
  type JwtIssuer,
  jwtAlgorithms,
} from "#apiserver/index.ts";
import { ConfigError } from "../config-error.ts";
import type { FlagValues } from "../flags/flags.ts";
import { file } from "../flags/read-flag.ts";
import { readConfigurationFile } from "./configuration-file.ts";

export interface AccessConfig {
  readonly authentication: AuthenticationConfiguration;
  /** Allowed JWT signing algorithms. */
  readonly algorithms: readonly string[];
  readonly authorization: AuthorizationConfiguration;
}

/** Reads the files. Called periodically while the node runs, because they may change. Throws ConfigError. */
export function readAccessConfig(flags: FlagValues): AccessConfig {
  const { authentication, algorithms } = readAuthentication(flags);
  return { authentication, algorithms, authorization: readAuthorization(flags) };
}

/** Returns the issuer of ServiceAccount tokens. */
export const serviceAccountIssuer = ({ clusterDomain }: Pick<FlagValues, "clusterDomain">): string =>
  `https://kubernetes.default.svc.${clusterDomain}`;

function readAuthentication(flags: FlagValues): Pick<AccessConfig, "authentication" | "algorithms"> {
  const { authenticationConfigFile: path, oidcIssuerUrl, oidcClientId, anonymousAuth } = flags;
  const fromFlag = anonymousAuth === undefined ? {} : { anonymous: { enabled: anonymousAuth === "true" } };
  const foreign = [serviceAccountIssuer(flags)];
  if (path === undefined) {
    if (oidcIssuerUrl === undefined && oidcClientId === undefined) {
      return { authentication: fromFlag, algorithms: [] };
    }
    const authentication = { jwt: [issuerOf(flags)], ...fromFlag };
    const problems = authenticationProblems(authentication, foreign).map(formatFieldError);
    if (problems.length > 0) throw new ConfigError(`the flags --oidc-…:\n  ${problems.join("\n  ")}`);
    return { authentication, algorithms: algorithmsOf(flags) };
  }
  if (oidcIssuerUrl !== undefined || oidcClientId !== undefined) {
    throw new ConfigError(
      "--authentication-config replaces --oidc-issuer-url and --oidc-client-id; use one or the other",
    );
  }
  const read = readConfigurationFile("--authentication-config", path, authenticationConfiguration(foreign));
  if (read.anonymous && anonymousAuth !== undefined) {
    throw new ConfigError(`--anonymous-auth cannot be given: ${path} already sets the field anonymous`);
  }
  return { authentication: { ...fromFlag, ...read }, algorithms: jwtAlgorithms };
}

function algorithmsOf({ oidcSigningAlgorithms: given }: FlagValues): readonly string[] {
  const unknown = given.find((name) => !jwtAlgorithms.includes(name));
  if (unknown === undefined) return given.length > 0 ? given : ["RS256"];
  throw new ConfigError(
    `--oidc-signing-algs ${JSON.stringify(unknown)}: use one or more of ${jwtAlgorithms.join(", ")}`,
  );
}

function issuerOf(flags: FlagValues): JwtIssuer {
  const { oidcIssuerUrl: url, oidcClientId: clientId, oidcCaFile, oidcUsernameClaim: claim } = flags;
  if (url === undefined || clientId === undefined) {
    throw new ConfigError("--oidc-issuer-url and --oidc-client-id must be used together");
  }
  const given = flags.oidcUsernamePrefix ?? "";
  const prefix = given === "-" ? "" : given === "" && claim !== "email" ? `${url}#` : given;
  const groups = flags.oidcGroupsClaim;
  return {
    issuer: {
      url,
      audiences: [clientId],
      ...(oidcCaFile ? { certificateAuthority: file(oidcCaFile, "--oidc-ca-file") } : {}),
    },
    claimMappings: {
      username: { claim, prefix },
      ...(groups ? { groups: { claim: groups, prefix: flags.oidcGroupsPrefix } } : {}),
    },
    claimValidationRules: Object.entries(flags.oidcRequiredClaims).map(([name, requiredValue]) => {
      return { claim: name, requiredValue };
    }),
  };
}

function readAuthorization(flags: FlagValues): AuthorizationConfiguration {
  const { authorizationConfigFile: path, accessWebhookConfigFile: webhook, authorizationModes: given } = flags;
  if (path !== undefined) {
    if (webhook !== undefined || given.length > 0) {
      const others = "--authorization-mode and --authorization-webhook-config-file";
      throw new ConfigError(`--authorization-config replaces ${others}; use one or the other`);
    }
    return readConfigurationFile("--authorization-config", path, authorizationConfiguration);
  }
  const modes = given.length > 0 ? given : ["Node", "RBAC", ...(webhook === undefined ? [] : ["Webhook"])];
  if (modes.includes("Webhook") !== (webhook !== undefined)) {
    throw new ConfigError("--authorization-webhook-config-file and --authorization-mode Webhook must be used together");
  }
  return {
    authorizers: [...new Set(modes)].map((type) => ({
      type,
      name: type.toLowerCase(),
      ...(type === "Webhook" ? { webhook: webhookOf(flags, webhook!) } : {}),
    })),
  };
}

type Webhook = NonNullable<AuthorizationConfiguration["authorizers"][number]["webhook"]>;

/** As in upstream, a failed webhook call counts as NoOpinion. */
function webhookOf(flags: FlagValues, path: string): Webhook {
  return {
    timeout: "30s",
    authorizedTTL: `${flags.accessWebhookAuthorizedMs}ms`,
    cacheAuthorizedRequests: flags.accessWebhookAuthorizedMs > 0,
    unauthorizedTTL: `${flags.accessWebhookUnauthorizedMs}ms`,
    cacheUnauthorizedRequests: flags.accessWebhookUnauthorizedMs > 0,
    subjectAccessReviewVersion: flags.accessWebhookVersion,
    failurePolicy: "NoOpinion",
    connectionInfo: { type: "KubeConfigFile", kubeConfigFile: resolve(path) },
  };
}
