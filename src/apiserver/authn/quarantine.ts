/**
 * Restricts the old credentials while `agent rotate-credentials` replaces them
 * (docs/internals/security.md#rotation-after-a-theft). They must stay valid until nodes and pods have new ones, but a
 * thief can forge them. So they keep only what running workloads need, and nothing that could reveal or create a new
 * credential.
 */
import { ApiError, tokenKeyIdOf } from "#api/index.ts";
import { serviceAccountPrefix } from "#api/kubun/index.ts";
import { SharedSlots } from "#lib/base/index.ts";
import type { RequestContext } from "../context.ts";
import type { RequestInfo, ResourceRequestInfo } from "../request-info.ts";
import type { CertificateUser, QuarantineControl, ReplacementKeys, UserInfo } from "../types.ts";
import { bearerTokenOf } from "./index.ts";
import { workerGroup, workerNameOf } from "./worker-group.ts";

/** An authenticated request. */
export interface AuthenticatedRequest {
  readonly info: RequestInfo;
  /** The user before impersonation. */
  readonly user: UserInfo;
  readonly isImpersonating: boolean;
  readonly connectionUser: CertificateUser | undefined;
  readonly token: string | undefined;
}

/** Call this after impersonation. */
export function authenticatedRequestOf(context: RequestContext): AuthenticatedRequest {
  const { info, connectionUser, user, authenticatedUser = user } = context;
  return {
    info,
    connectionUser,
    user: authenticatedUser,
    isImpersonating: user !== authenticatedUser,
    token: bearerTokenOf(context),
  };
}

const trackedPodsMax = 2_000;

export class CredentialQuarantine implements QuarantineControl {
  readonly #onBegin: () => void;
  #keys: ReplacementKeys | undefined;
  #isOldCertificate = new WeakMap<object, boolean>();
  /** Whether each pod's latest token was old, by `namespace/name`. */
  readonly #pods = new Map<string, boolean>();
  #podSlots = new SharedSlots(trackedPodsMax);

  /** `onBegin` must check the open streams again. */
  constructor(onBegin: () => void) {
    this.#onBegin = onBegin;
  }

  get isActive(): boolean {
    return this.#keys !== undefined;
  }

  set(keys: ReplacementKeys | undefined): void {
    if (keys?.tokenKeyId === this.#keys?.tokenKeyId) return;
    this.#keys = keys;
    this.#isOldCertificate = new WeakMap();
    this.#pods.clear();
    this.#podSlots = new SharedSlots(trackedPodsMax);
    if (keys !== undefined) this.#onBegin();
  }

  tokenUsers() {
    const having = (isOld: boolean) => [...this.#pods.keys()].filter((pod) => this.#pods.get(pod) === isOld);
    return { old: having(true), new: having(false) };
  }

  allows(attempt: AuthenticatedRequest): boolean {
    return !this.#isOld(attempt) || isHarmless(attempt);
  }

  /** Like `allows`, but throws Forbidden, and records the request for `tokenUsers`. */
  admit(attempt: AuthenticatedRequest): void {
    const pod = podOf(attempt.user);
    const isTracked = pod !== undefined && (this.#pods.has(pod) || this.#podSlots.take(pod.split("/")[0]));
    if (isTracked) this.#pods.set(pod, this.#isOld(attempt));
    if (this.allows(attempt)) return;
    const message = 'this credential is restricted, because "agent rotate-credentials" is replacing it';
    throw new ApiError({
      kind: "Status",
      apiVersion: "v1",
      metadata: {},
      status: "Failure",
      message,
      reason: "Forbidden",
      code: 403,
    });
  }

  #isOld({ connectionUser, token, user: { username } }: AuthenticatedRequest): boolean {
    const keys = this.#keys;
    if (keys === undefined) return false;
    const certificate = connectionUser?.certificate;
    if (certificate)
      return this.#isOldCertificate.getOrInsertComputed(certificate, () => !keys.hasSigned(certificate.pem));
    if (connectionUser !== undefined || token === undefined) return false;
    if (username.startsWith(serviceAccountPrefix)) return tokenKeyIdOf(token) !== keys.tokenKeyId;
    return username.startsWith("system:bootstrap:");
  }
}

const namespaceOf = ({ username }: UserInfo): string | undefined =>
  username.startsWith(serviceAccountPrefix) ? username.split(":")[2] : undefined;

function podOf(user: UserInfo): string | undefined {
  const pod = `${namespaceOf(user) ?? ""}/${user.extra?.["authentication.kubernetes.io/pod-name"]?.[0] ?? ""}`;
  return /^[a-z0-9-]{1,63}\/[a-z0-9.-]{1,253}$/.test(pod) ? pod : undefined;
}

const readVerbs: ReadonlySet<string> = new Set(["get", "head", "list", "watch"]);
const reviewGroups: ReadonlySet<string> = new Set(["authentication.k8s.io", "authorization.k8s.io"]);
/** What leader election and event recording write. */
const lockResources: ReadonlySet<string> = new Set(["leases", "events"]);
/** Discovery, health, metrics, image pulls, and what `agent status` reads. An encoded spelling matches nothing. */
const readablePath =
  /^\/((api|apis|openapi|openid|\.well-known|version|healthz|livez|readyz|metrics|v2)(\/|$)|kubun\/v1\/(ca|members|users|upgrade|certificates\/nodes|snapshots\/schedule)$)/;

function isHarmless({ info, user, isImpersonating, connectionUser }: AuthenticatedRequest): boolean {
  if (isImpersonating) return false;
  if (connectionUser && isWorker(connectionUser))
    return info.type === "path" || info.group !== "certificates.k8s.io" || readVerbs.has(info.verb);
  if (info.type === "path") return readVerbs.has(info.verb) && readablePath.test(info.path);
  if (info.resource === "secrets" || !["", "status", "scale"].includes(info.subresource)) return false;
  return readVerbs.has(info.verb) || reviewGroups.has(info.group) || isOwnLock(info, user);
}

/** Patroni keeps its lock in an Endpoints object. ConfigMaps are not allowed as locks, because pods may run their contents. */
const isOwnLock = ({ resource, namespace }: ResourceRequestInfo, user: UserInfo): boolean =>
  podOf(user) !== undefined &&
  (lockResources.has(resource) ||
    (resource === "endpoints" && namespace === namespaceOf(user) && namespace !== "kube-system"));

/**
 * A worker's certificate counts only with a key in that worker's record, so the CA key alone cannot forge it. But a
 * thief with both keys could add to its subject.
 */
function isWorker({ username, groups }: CertificateUser): boolean {
  const name = workerNameOf(groups);
  if (name === undefined) return false;
  const others = groups.filter((group) => group !== workerGroup(name)).join();
  return username === `system:node:${name}` ? others === "system:nodes" : others === "" && workerServices.has(username);
}

const workerServices: ReadonlySet<string> = new Set(["system:kube-proxy", "system:dns"]);
