/** The options of an API server. */
import type { ClusterDns, ResourceDefinition } from "#api/index.ts";
import type { Cidr, World } from "#lib/base/index.ts";
import type { History, Storage } from "#store/mvcc/index.ts";
import type { AuthSettings } from "./auth-settings.ts";
import type { ApiServerExtensions } from "./extensions.ts";
import type { AdmissionSettings, DefaultTolerationSeconds } from "./admission/plugin.ts";
import type { AuditLog } from "./audit/audit-log.ts";
import type { NodeMembershipCheck, UserCertificates } from "./authn/client-certificates.ts";
import type { ControllerRules } from "./authz/bootstrap-policy.ts";
import type { MountedApi } from "./context.ts";
import type { HealthCheck } from "./discovery/health.ts";
import type { ApiServerLimits } from "./limits.ts";
import type { TaskRunner } from "./offload/offloader.ts";
import type { Transport } from "./outbound/http-transport.ts";
import type { FieldTracking } from "./registry/field-owners.ts";
import type {
  ApiServer,
  ExtensionRequest,
  FrontProxy,
  KubeletConnector,
  NodeDialer,
  ServiceAccountKeys,
  VersionInfo,
} from "./types.ts";
import type { WebAssetRoutes } from "./web-assets.ts";

export interface ApiServerOptions {
  readonly world: World;
  /** Must decrypt what it reads; see `encryption/`. */
  readonly storage: Storage;
  /** Whether `storage` encrypts the keys with this prefix. By default, it encrypts none. */
  readonly isEncrypted?: (prefix: string) => boolean;
  /** Earlier versions of objects, for reads with `?at=`. */
  readonly history?: History;
  /** All kinds, in discovery order. If a kind has several versions, the first is the storage version. */
  readonly resources: readonly ResourceDefinition[];
  readonly serviceAccounts: ServiceAccountKeys;
  /**
   * A range such as `10.43.0.0/16`, or one range per IP family, comma-separated with the primary first. The first
   * address belongs to the `kubernetes` Service, and the tenth is reserved for DNS.
   */
  readonly serviceCidr: string;
  readonly nodePortRange: { readonly first: number; readonly last: number };
  /** The addresses at which pods and clients reach this API server. */
  readonly advertise: { readonly addresses: readonly string[]; readonly port: number };
  /** Whether other API servers share the store. If so, `publishEndpoints` sets their endpoints. Defaults to false. */
  readonly isOneOfSeveral?: boolean;
  /**
   * Creates the handler for paths under `/kubun/`, which are authorized like any other. The handler may send requests
   * to `server`.
   */
  readonly extension?: (server: Pick<ApiServer, "handle">) => (request: ExtensionRequest) => Promise<Response>;
  readonly additions: ApiServerExtensions;
  readonly mountedApis?: readonly MountedApi[];
  /** Static sites that are served without credentials. */
  readonly webAssets?: WebAssetRoutes;
  /** Defaults to `defaultAuthSettings`. */
  readonly access?: AuthSettings;
  readonly version: VersionInfo;
  readonly kubelet: KubeletConnector;
  /** If absent, kubelets and pods are dialed directly. */
  readonly dialer?: NodeDialer;
  /**
   * Reports whether a client certificate is still accepted. A result of undefined means no opinion, and the certificate
   * is then checked against the public keys that kubelets have registered. Called for every request, because a
   * certificate can be revoked while its connection is open.
   */
  readonly isAccepted?: NodeMembershipCheck;
  /** If absent, user certificates cannot be revoked. */
  readonly userCertificates?: UserCertificates;
  readonly defaultTolerationSeconds?: DefaultTolerationSeconds;
  /** Allowed ranges for the `externalIPs` of Services. By default all addresses are allowed, as upstream. */
  readonly externalIpRanges?: readonly Cidr[];
  /** Returns the floating API address, which no Service may use as an external IP. */
  readonly apiAddress?: () => string | undefined;
  /** Returned by `/livez` and `/readyz`, so that a client never fails over to another cluster. */
  readonly clusterId?: string;
  /** The settings that a DNSConfig is validated against. The domain defaults to `cluster.local`. */
  readonly clusterDns?: ClusterDns;
  /** The nodes' HTTP and HTTPS ports. Defaults to 80 and 443. */
  readonly webPorts?: readonly number[];
  /** The client certificate for extension servers. Without it, they cannot trust the headers that identify the user. */
  readonly frontProxy?: FrontProxy;
  /** The RBAC rules of each controller, which become the role of its ServiceAccount. */
  readonly controllerRules?: ControllerRules;
  /** Additional checks for `/livez` and `/readyz`. */
  readonly checks?: readonly HealthCheck[];
  /** Components that ComponentStatuses list in addition to the store. */
  readonly components?: readonly Pick<HealthCheck, "name" | "check">[];
  /** If true, only upstream's bootstrap objects are created, without kubun's StorageClass and custom resources. */
  readonly isPlain?: boolean;
  /** Returns additional process metrics for `/metrics`, in Prometheus text format. */
  readonly moreMetrics?: () => Promise<string>;
  /** If absent, requests are not audited. */
  readonly audit?: AuditLog;
  /** Admission plugins to enable or disable relative to the defaults, and their configurations. */
  readonly admission?: AdmissionSettings;
  /**
   * Which objects have managedFields: all objects (the default), or only those written with server-side apply. The
   * second option halves the size of small objects. With it, all fields that were set before the first apply are
   * assigned to a single field manager.
   */
  readonly fieldTracking?: FieldTracking;
  /**
   * Whether pods from one template are copied from the first such pod. Defaults to true. If false, each takes the
   * regular path.
   */
  readonly templateCache?: boolean;
  /** A thread for work on large objects. Without it, this thread does the work and yields between steps. */
  readonly workerThread?: TaskRunner;
  /** Objects of at least this size count as large. Tests lower it. */
  readonly largeBytesMin?: number;
  /** Overrides for the defaults in `limits.ts`. */
  readonly limits?: Partial<ApiServerLimits>;
  /** Connects to webhooks, extension servers, pods and Services. Attack tests pass a transport that reaches nothing. */
  readonly transport?: Transport;
}
