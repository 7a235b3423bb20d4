/** Authentication and authorization settings, applied by `auth-chain.ts`. */
import type { AnonymousAccess } from "./authn/configuration.ts";
import type { JwtIssuer } from "./authn/jwt/issuer.ts";

export interface AuthSettings {
  readonly authentication: {
    /** If unset, anonymous requests reach only the public paths, whatever roles are bound to them. */
    readonly anonymous?: AnonymousAccess | undefined;
    readonly bootstrapTokens: boolean;
    readonly jwt: {
      readonly issuers: readonly JwtIssuer[];
      /** Accepted signature algorithms, such as `RS256`. */
      readonly algorithms: readonly string[];
    };
    readonly webhook?: TokenWebhook;
  };
  /** Authorizers, in evaluation order. */
  readonly authorization: readonly AuthorizationMode[];
}

export type AuthorizationMode =
  { readonly type: "Node" | "RBAC" } | { readonly type: "Webhook"; readonly webhook: AuthorizationWebhook };

/** A webhook that serves TokenReviews. */
export interface TokenWebhook {
  readonly server: AuthWebhookServer;
  /** The `authentication.k8s.io` API version. */
  readonly version: string;
  /** How long responses are cached, for both valid and invalid tokens. */
  readonly cacheMs: number;
}

/** A webhook that serves SubjectAccessReviews. */
export interface AuthorizationWebhook {
  /** Used in log messages. */
  readonly name: string;
  readonly server: AuthWebhookServer;
  readonly timeoutMs: number;
  /** How long an allow decision is cached. 0 disables caching. */
  readonly authorizedMs: number;
  readonly unauthorizedMs: number;
  /** The `authorization.k8s.io` API version. */
  readonly version: string;
  /** If the webhook fails, deny the request instead of moving on to the next authorizer. */
  readonly deniesOnFailure: boolean;
  readonly matchConditions: readonly { readonly expression: string }[];
}

/** A webhook server, as described by a kubeconfig's current context. */
export interface AuthWebhookServer {
  readonly url: string;
  readonly trust: {
    /** Base64-encoded PEM. Defaults to the system CAs. */
    readonly caBundle?: string | undefined;
    readonly isInsecure?: boolean | undefined;
    /** Client certificate and key, in PEM format. */
    readonly client?: { readonly cert: string; readonly key: string } | undefined;
  };
  /** The name to expect in the server certificate, if it differs from the URL's host. */
  readonly serverName?: string | undefined;
  readonly token?: string | undefined;
}

export const defaultAuthSettings: AuthSettings = {
  authentication: { bootstrapTokens: true, jwt: { issuers: [], algorithms: [] } },
  authorization: [{ type: "Node" }, { type: "RBAC" }],
};
