/** Authentication and authorization flags, named as in kube-apiserver. */
import type { NodeFlag } from "./node-flag.ts";
import * as read from "./read-flag.ts";

const reviewVersion = read.choice("v1", "v1beta1");
const yesOrNo = read.choice("true", "false");

export const accessFlags = {
  authenticationConfigFile: {
    flag: "--authentication-config <file>",
    description: "AuthenticationConfiguration file (JWT issuers, anonymous access); reloaded on change",
    read: read.text,
  },
  authorizationConfigFile: {
    flag: "--authorization-config <file>",
    description: "AuthorizationConfiguration file (Node, RBAC, webhooks); reloaded on change",
    read: read.text,
  },
  oidcIssuerUrl: {
    flag: "--oidc-issuer-url <url>",
    description: "URL of an OpenID Connect issuer whose users may log in",
    read: read.text,
  },
  oidcClientId: {
    flag: "--oidc-client-id <id>",
    description: "client ID that OIDC tokens must be issued for",
    read: read.text,
  },
  tokenWebhookConfigFile: {
    flag: "--authentication-token-webhook-config-file <file>",
    description: "kubeconfig of a webhook that authenticates tokens (TokenReview)",
    read: read.text,
  },
  accessWebhookConfigFile: {
    flag: "--authorization-webhook-config-file <file>",
    description: "kubeconfig of a webhook that authorizes requests (SubjectAccessReview)",
    read: read.text,
  },
  anonymousAuth: {
    flag: "--anonymous-auth <true|false>",
    description: "allow requests without credentials (default: public paths only)",
    ...yesOrNo,
  },
  bootstrapTokenAuth: {
    flag: "--enable-bootstrap-token-auth <true|false>",
    description: "allow kubelets to request their certificates with bootstrap tokens",
    default: "true",
    isRare: true,
    ...yesOrNo,
  },
  oidcCaFile: {
    flag: "--oidc-ca-file <file>",
    description: "CA that signed the OIDC issuer's certificate (default: the system's CAs)",
    isRare: true,
    read: read.text,
  },
  oidcUsernameClaim: {
    flag: "--oidc-username-claim <claim>",
    description: "OIDC claim to use as the user name",
    default: "sub",
    isRare: true,
    read: read.text,
  },
  oidcUsernamePrefix: {
    flag: "--oidc-username-prefix <prefix>",
    description: 'prefix for OIDC user names; "-" for none (default: <issuer>#, or none for the email claim)',
    isRare: true,
    read: read.text,
  },
  oidcGroupsClaim: {
    flag: "--oidc-groups-claim <claim>",
    description: "OIDC claim to use as the user's groups",
    isRare: true,
    read: read.text,
  },
  oidcGroupsPrefix: {
    flag: "--oidc-groups-prefix <prefix>",
    description: "prefix for OIDC group names",
    default: "",
    isRare: true,
    read: read.text,
  },
  oidcSigningAlgorithms: {
    flag: "--oidc-signing-algs <names>",
    description: "allowed OIDC signing algorithms, comma-separated (default: RS256)",
    isRare: true,
    readList: (texts) => texts,
  },
  oidcRequiredClaims: {
    flag: "--oidc-required-claim <claim=value>",
    description: "claim that OIDC tokens must contain; repeatable",
    isRare: true,
    readList: read.labels,
  },
  tokenWebhookCacheMs: {
    flag: "--authentication-token-webhook-cache-ttl <time>",
    description: "how long to cache the token webhook's responses",
    default: "2m",
    isRare: true,
    read: read.duration(0),
  },
  tokenWebhookVersion: {
    flag: "--authentication-token-webhook-version <version>",
    description: "TokenReview API version to send",
    default: "v1",
    isRare: true,
    ...reviewVersion,
  },
  authorizationModes: {
    flag: "--authorization-mode <modes>",
    description: "ordered, comma-separated list of Node, RBAC and Webhook (default: Node,RBAC)",
    isRare: true,
    readList: (texts, flag) => texts.map((text) => read.choice("Node", "RBAC", "Webhook").read(text, flag)),
  },
  accessWebhookVersion: {
    flag: "--authorization-webhook-version <version>",
    description: "SubjectAccessReview API version to send",
    default: "v1",
    isRare: true,
    ...reviewVersion,
  },
  accessWebhookAuthorizedMs: {
    flag: "--authorization-webhook-cache-authorized-ttl <time>",
    description: "how long to cache allow decisions from the webhook",
    default: "5m",
    isRare: true,
    read: read.duration(0),
  },
  accessWebhookUnauthorizedMs: {
    flag: "--authorization-webhook-cache-unauthorized-ttl <time>",
    description: "how long to cache deny decisions from the webhook",
    default: "30s",
    isRare: true,
    read: read.duration(0),
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;
