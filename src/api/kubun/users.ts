/** The API behind `agent user` and the dashboard's user page. Times are in RFC 3339 format. */
import { displayName } from "#lib/base/index.ts";
import type { ClusterExtension } from "./cluster-identity.ts";

/**
 * - GET returns a list of `UserCredential`.
 * - POST takes a `CredentialRequest`, and returns an `IssuedCredential`.
 * - DELETE takes the query parameters `name` and optionally `id`, and returns a `RevocationResult`.
 */
export const usersPath = "/kubun/v1/users";

/** Kubelets GET the list of revoked certificates here. */
export const revocationsPath = "/kubun/v1/revocations";

export const userRoles = ["view", "edit", "admin", "cluster-admin"] as const;
export type UserRole = (typeof userRoles)[number];

/**
 * What issued a credential. `server` is a server's `admin.kubeconfig`. `discovered` is a certificate that had no record
 * when it was first used, for example because the cluster was restored from an older snapshot.
 */
export const credentialSources = ["user-add", "kubeconfig", "csr", "server", "discovered"] as const;

export interface UserCredential {
  /** The `credentialIdExtra` of the credential's requests. */
  readonly id: string;
  readonly name: string;
  readonly groups: readonly string[];
  readonly source: (typeof credentialSources)[number];
  /** The user who requested the credential, or the name of the server for the sources `server` and `kubeconfig`. */
  readonly issuedBy: string;
  /** `invalid` means that its CA is no longer trusted. */
  readonly status: "active" | "expired" | "revoked" | "invalid";
  /** Empty unless the credential is active. */
  readonly roles: readonly BoundRole[];
  readonly created: string;
  readonly expires: string;
  /** Up to an hour behind. Empty if no API server has seen the credential. */
  readonly lastUsed: string;
}

export interface BoundRole {
  readonly role: string;
  /** Empty for a ClusterRoleBinding. */
  readonly namespace: string;
  readonly binding: string;
}

export const formatRole = ({ role, namespace }: Pick<BoundRole, "role" | "namespace">): string =>
  displayName(role) + (namespace && ` in ${namespace}`);

/** Abbreviates a credential ID for display. Revocation accepts the result. */
export const shortCredentialId = (id: string): string => id.slice(id.indexOf("=") + 1).slice(0, 12);

export interface CredentialRequest {
  readonly name: string;
  /** A P-256 key, SPKI in PEM. The private key never reaches the server. */
  readonly publicKey: string;
  /** Without a role, no binding is created. */
  readonly role?: UserRole | undefined;
  /** Without a namespace, the role applies to the whole cluster. */
  readonly namespace?: string | undefined;
  readonly groups?: readonly string[] | undefined;
  /** Defaults to a year. */
  readonly ttlMs?: number | undefined;
}

export interface IssuedCredential extends UserCredential {
  /** In PEM, as is `ca`, which lists all trusted CAs. */
  readonly certificate: string;
  readonly ca: string;
  readonly endpoints: ApiEndpoints;
}

/** The URLs at which clients outside the cluster reach its API. */
export interface ApiEndpoints {
  /** The responding server comes first. */
  readonly servers: readonly { readonly name: string; readonly server: string }[];
  readonly extension: ClusterExtension;
}

export interface RevocationResult {
  readonly name: string;
  /** Credential IDs, including those that were already revoked. */
  readonly revoked: readonly string[];
  readonly removedBindings: readonly BoundRole[];
  /** IDs of the join tokens that the user had created. */
  readonly deletedJoinTokens: readonly string[];
  /** Bindings that still name the user. They apply to any other credential with that name. */
  readonly remainingBindings: readonly BoundRole[];
  /** Bindings to anonymous or to all authenticated users, except the default ones. */
  readonly publicBindings: readonly BoundRole[];
  /** Active credentials that the user requested, directly or through another such credential. */
  readonly remainingCredentials: readonly UserCredential[];
  /** Where the user had a role other than `view`. An empty name stands for all namespaces. */
  readonly writableNamespaces: readonly string[];
  /** Nodes that did not confirm the revocation in time. */
  readonly unconfirmedNodes: readonly string[];
  /** Errors of the cleanup, which the servers retry. The credentials are revoked regardless. */
  readonly failures: readonly string[];
}
