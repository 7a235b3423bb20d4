/** The API server's interface and the types that it shares with other components. Its options are in `options.ts`. */
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { ByteStream } from "#lib/base/index.ts";
import type { Tunnel } from "#lib/http/index.ts";
import type { CertificateIdentity } from "#lib/pki/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import type { AuthSettings } from "./auth-settings.ts";
import type { ClientConnection } from "./remote-address.ts";

/**
 * Sends a request through the whole chain as the user who called the handler, so that authorization, admission and the
 * audit log see that user. Never rejects.
 */
export type SendAsCaller = (request: Request) => Promise<Response>;

export interface ExtensionRequest {
  readonly method: string;
  readonly url: URL;
  readonly user: UserInfo;
  /** The user before impersonation, and the digest of that user's client certificate, if any. */
  readonly authenticatedUser: UserInfo;
  readonly certificateDigest: string | undefined;
  readonly sendAsCaller: SendAsCaller;
  /** Rejects with RequestEntityTooLarge. */
  readonly body: () => Promise<Uint8Array>;
  /** Undefined for in-process requests. */
  readonly connection: ClientConnection | undefined;
  /**
   * Set if the client requests an upgrade. After `accept`, the client is spliced to the stream and the handler's
   * response is not sent.
   */
  readonly upgrade: { readonly protocol: string; readonly accept: (stream: ByteStream) => void } | undefined;
}

/** All certificates and keys are in PEM. The fields change when certificates are renewed. */
export interface FrontProxy {
  /** CAs for client certificates. */
  readonly clientCa: string;
  /** CAs for front proxy certificates only, because their holders can assert any user in headers. */
  readonly ca: string;
  /** CAs that are no longer trusted. */
  readonly replaced?: readonly string[];
  /** This server's certificate. */
  readonly cert: string;
  readonly key: string;
  /** The common name in `cert`. */
  readonly name: string;
}

export interface ServiceAccountKeys {
  readonly issuer: string;
  /** A P-256 or RSA key in PEM, for ES256 or RS256 tokens respectively. */
  readonly privateKeyPem: string;
  readonly publicKeyPem: string;
  /** Additional keys whose tokens are valid. */
  readonly otherKeyPems?: readonly string[] | undefined;
}

/** The response of `/version`, like upstream's version.Info. */
export interface VersionInfo {
  readonly major: string;
  readonly minor: string;
  readonly gitVersion: string;
  readonly gitCommit: string;
  readonly gitTreeState: string;
  readonly buildDate: string;
  readonly goVersion: string;
  readonly compiler: string;
  readonly platform: string;
}

export interface UserInfo {
  readonly username: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
}

/** The owner of a client certificate. */
export interface CertificateUser extends UserInfo {
  /** SPKI in PEM. */
  readonly publicKey?: string;
  /** Absent for a component of this process. */
  readonly certificate?: PresentedCertificate;
}

/** The client certificate of a connection. */
export interface PresentedCertificate extends CertificateIdentity {
  readonly pem: string;
  readonly notAfterMs: number;
  /** Returns whether its CA is still trusted. */
  readonly isTrusted: () => boolean;
}

export interface ReplacementKeys {
  /** Reports whether the new CA has signed this certificate, given in PEM. */
  readonly hasSigned: (certificate: string) => boolean;
  readonly tokenKeyId: string;
}

/** See authn/quarantine.ts. */
export interface QuarantineControl {
  /** Begins the quarantine of everything that these keys have not signed, or ends it. */
  set(keys: ReplacementKeys | undefined): void;
  /** Returns the pods that have made a request during the quarantine, by the key of their latest token. */
  tokenUsers(): { readonly old: readonly string[]; readonly new: readonly string[] };
}

export interface ApiServer {
  readonly quarantine: QuarantineControl;
  /**
   * Serves one request as `user` through the whole chain. Without a user, the request is authenticated by its bearer
   * token, or is anonymous. With `leaderKey`, its writes fail once there is a newer leader. Never rejects.
   */
  handle(request: Request, user?: CertificateUser, leaderKey?: LeaderKey): Promise<Response>;
  /** Rejects a request with an invalid client certificate. */
  refuse(request: Request): Promise<Response>;
  /**
   * Serves a request with an `Upgrade` header through the same chain. Returns the peer's byte stream, to be spliced to
   * the client's socket, if the upgrade is accepted, and an ordinary response otherwise.
   */
  upgrade(request: Request, user?: CertificateUser): Promise<Response | Tunnel>;
  /** Resolves when the watch cache is filled and the bootstrap objects exist; rejects when bootstrapping fails. */
  readonly ready: Promise<void>;
  /** Sets the endpoints of the `kubernetes` Service, omitting loopback addresses. */
  publishEndpoints(addresses: readonly string[], leaderKey?: LeaderKey): Promise<void>;
  /** Runs the APIService controller until the returned function is called. Only the leader may call it. */
  keepApiServices(leaderKey?: LeaderKey): () => void;
  /** Changes the settings for all subsequent requests. */
  configureAccess(settings: AuthSettings): void;
  /** Closes the open streams whose credential or permission is gone, without waiting for their periodic review. */
  reviewStreams(): void;
  /** Returns a problem for each unreachable webhook and token issuer. */
  accessProblems(): readonly ComponentProblem[];
  /** Returns a problem if the total object size is close to `storeBytesMax`. */
  storeProblem(): ComponentProblem | undefined;
  /** Rejects new requests, waits for those in flight, then ends all watches. Idempotent. */
  close(): Promise<void>;
}

export type { Tunnel };

/** Where a kubelet listens: the node's InternalIP and `status.daemonEndpoints.kubeletEndpoint.Port`. */
export interface KubeletTarget {
  readonly nodeName: string;
  readonly address: string;
  readonly port: number;
  /** If set, the connection goes through this Unix socket, which leads into a tunnel. */
  readonly socketPath?: string | undefined;
}

/** Connects to kubelets. `createKubeletConnector` is the real implementation. */
export interface KubeletConnector {
  /** `path` starts with `/` and includes the query. Rejects if the kubelet cannot be reached. */
  request(
    target: KubeletTarget,
    path: string,
    init: Pick<RequestInit, "body" | "headers" | "method" | "signal">,
  ): Promise<Response>;
  /** Forwards the client's handshake headers. If the kubelet rejects the upgrade, returns its response. */
  upgrade(target: KubeletTarget, path: string, headers: Headers): Promise<Response | Tunnel>;
}

type Endpoint = Omit<KubeletTarget, "nodeName">;

/** Returns the endpoint to dial for a node that may be at another site. Both methods reject if there is no route. */
export interface NodeDialer {
  toKubelet(node: Node): Promise<Endpoint>;
  /** `target` is a port of the node or of one of its pods. */
  toPort(node: Node, target: Endpoint): Promise<Endpoint>;
}
