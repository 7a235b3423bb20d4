/** The parts of the API server that handlers use. */
import type { OpenStreams, World } from "#lib/base/index.ts";
import type { History, Storage } from "#store/mvcc/index.ts";
import type { AuthChain } from "../auth-chain.ts";
import type { AdmissionChain } from "../admission/chain.ts";
import type { StaticManifestDirectories } from "../admission/static/directories.ts";
import type { ClientCertificateCheck, UserCertificates } from "../authn/client-certificates.ts";
import type { CredentialQuarantine } from "../authn/quarantine.ts";
import type { Delegations } from "../authn/delegation.ts";
import type { ServiceAccountTokens } from "../authn/service-account-tokens.ts";
import type { Authorizer } from "../authz/authorizer.ts";
import type { CachedObjects } from "../cache/cached-objects.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import type { HealthCheck } from "../discovery/health.ts";
import type { EventLoop } from "../event-loop.ts";
import type { ApiServerLimits } from "../limits.ts";
import type { ApiServerMetrics } from "../metrics.ts";
import type { Offloader } from "../offload/offloader.ts";
import type { Transport } from "../outbound/http-transport.ts";
import type { ServiceResolver } from "../outbound/target.ts";
import type { WebhookClient } from "../outbound/webhook-client.ts";
import type { FieldOwners } from "../registry/field-owners.ts";
import type { DisruptionBudgets } from "../registry/lifecycle/disruption-budgets.ts";
import type { Registry } from "../registry/registry.ts";
import type { TemplateCache } from "../registry/shortcuts/template-cache.ts";
import type { RbacIndex } from "../authz/rbac-index.ts";
import type { StoreQuota } from "../registry/store-quota.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import type { UsageReader } from "../resource-metrics/usage-reader.ts";
import type { KubeletConnector } from "../types.ts";
import type { ProtobufMessageCache } from "./response/message-cache.ts";

export interface ApiServerDependencies {
  readonly world: World;
  readonly storage: Storage;
  /** Undefined if this server keeps no history. */
  readonly history: History | undefined;
  readonly limits: ApiServerLimits;
  readonly versions: ApiScheme;
  readonly registry: Registry;
  readonly storeQuota: StoreQuota;
  readonly fieldOwners: FieldOwners;
  readonly cache: WatchCache;
  readonly objects: CachedObjects;
  readonly messages: ProtobufMessageCache;
  readonly metrics: ApiServerMetrics;
  readonly authorizer: Authorizer;
  readonly roles: RbacIndex;
  /** `access.tokens` authenticates all bearer tokens. */
  readonly access: AuthChain;
  readonly staticDirectories: StaticManifestDirectories;
  readonly tokens: ServiceAccountTokens;
  readonly components: readonly Pick<HealthCheck, "name" | "check">[];
  readonly kubelet: KubeletConnector;
  readonly usage: UsageReader;
  readonly isAccepted: ClientCertificateCheck;
  readonly userCertificates: UserCertificates | undefined;
  readonly delegations: Delegations;
  readonly streams: OpenStreams;
  readonly quarantine: CredentialQuarantine;
  readonly webhooks: WebhookClient;
  readonly backends: ServiceResolver;
  readonly transport: Transport;
  readonly admission: AdmissionChain;
  readonly eventLoop: EventLoop;
  readonly offloader: Offloader;
  readonly disruptionBudgets: DisruptionBudgets;
  /** Undefined if disabled. */
  readonly templateCache: TemplateCache | undefined;
}
