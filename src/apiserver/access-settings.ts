/** How authentication and authorization are configured. `access.ts` applies it. */
import type { AnonymousAccess } from "./authn/configuration.ts";
import type { JwtIssuer } from "./authn/jwt/issuer.ts";

export interface AccessSettings {
  readonly authentication: {
    readonly anonymous: AnonymousAccess;
    readonly bootstrapTokens: boolean;
    readonly jwt: {
      readonly issuers: readonly JwtIssuer[];
      /** These signature algorithms are accepted, e.g. `RS256`. */
      readonly algorithms: readonly string[];
    };
    readonly webhook?: TokenWebhook;
  };
  /** The modes are in the order in which they decide. */
  readonly authorization: readonly AuthorizationMode[];
}

export type AuthorizationMode =
  { readonly type: "Node" | "RBAC" } | { readonly type: "Webhook"; readonly webhook: AccessWebhook };

/** Answers TokenReviews. */
export interface TokenWebhook {
  readonly server: ReviewServer;
  /** The version is that of `authentication.k8s.io`. */
  readonly version: string;
  /** `cacheMs` says how long an answer is valid, whether or not the token is. */
  readonly cacheMs: number;
}

/** Answers SubjectAccessReviews. */
export interface AccessWebhook {
  /** Log messages use this name. */
  readonly name: string;
  readonly server: ReviewServer;
  readonly timeoutMs: number;
  /** `authorizedMs` says how long an answer is valid. With 0, it is valid for one request. */
  readonly authorizedMs: number;
  readonly unauthorizedMs: number;
  /** The version is that of `authorization.k8s.io`. */
  readonly version: string;
  /**
   * `deniesOnFailure` says whether a request is refused when the webhook does not answer; otherwise the next mode
   * decides.
   */
  readonly deniesOnFailure: boolean;
  readonly matchConditions: readonly { readonly expression: string }[];
}

/** A ReviewServer is a server as the current context of a kubeconfig describes it. */
export interface ReviewServer {
  readonly url: string;
  readonly trust: {
    /** The certificates are PEM in base64. The default is the authorities of the system. */
    readonly caBundle?: string | undefined;
    readonly isInsecure?: boolean | undefined;
    /** The certificate and the key are PEM. */
    readonly client?: { readonly cert: string; readonly key: string } | undefined;
  };
  /** `serverName` is the name in the certificate, if it is not that of the URL. */
  readonly serverName?: string | undefined;
  readonly token?: string | undefined;
}

export const defaultAccess: AccessSettings = {
  authentication: { anonymous: { enabled: true }, bootstrapTokens: true, jwt: { issuers: [], algorithms: [] } },
  authorization: [{ type: "Node" }, { type: "RBAC" }],
};
