/** The admission plugin interface, its request and its context. Plugins import this file, not `index.ts`. */
import type { ClusterDns, KubeObject, ResourceDefinition, ResourceName } from "#api/index.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import type { Cidr, Clock, DeepReadonly, Logger } from "#lib/base/index.ts";
import type { AuthWebhookServer } from "../auth-settings.ts";
import type { Attributes } from "../authz/attributes.ts";
import type { MaybeAsyncDecision } from "../authz/authorizer.ts";
import type { ApiServerMetrics } from "../metrics.ts";
import type { SendReview } from "../outbound/review-server.ts";
import type { WebhookClient } from "../outbound/webhook-client.ts";
import type { ObjectKey } from "../registry/keys.ts";
import type { UserInfo } from "../types.ts";
import type { Reinvocation } from "./reinvocation.ts";

export interface AdmissionPlugin {
  /** Matches upstream's name if upstream has the plugin. */
  readonly name: string;
  /** Disabled unless listed in `--enable-admission-plugins`. */
  readonly isOptional?: true;
  /** Cannot be disabled. Upstream performs such checks outside admission. */
  readonly isRequired?: true;
  readonly operations: readonly AdmissionOperation[];
  /**
   * Declares that the plugin's result for one new object also applies to every object that differs only in its name.
   * The result stays valid until an object in `admissionCacheDependencies` (`index.ts`) changes. This lets the template cache
   * admit one pod and copy the result for identical pods. If unset, pods that this plugin matches bypass that cache.
   */
  readonly isReusable?: true;
  matches(request: AdmissionRequest): boolean;
  /**
   * Called once at startup if the plugin is enabled. Throws if the configuration is invalid, or required but missing.
   */
  configure?(configuration: PluginConfiguration): void | Promise<void>;
  /** The mutating phase. May modify `request.object`. */
  admit?(request: AdmissionRequest, reinvocation: Reinvocation): void | Promise<void>;
  /** The validating phase. Sees the object as it would be stored, and throws an ApiError to reject it. */
  validate?(request: AdmissionRequest): void | Promise<void>;
  /** Runs after all validation, for a condition that may have changed while the request waited for webhooks. */
  recheck?(request: AdmissionRequest): Promise<void>;
}

/** Returns a `matches` function for one resource or subresource. */
export const forResource =
  ({ group, resource }: ResourceName, subresource = "") =>
  ({ definition, subresource: requested }: AdmissionRequest): boolean =>
    definition.plural === resource && definition.group === group && requested === subresource;

export type AdmissionOperation = "CREATE" | "UPDATE" | "DELETE" | "CONNECT";

export interface AdmissionRequest {
  readonly operation: AdmissionOperation;
  readonly definition: ResourceDefinition;
  readonly subresource: string;
  readonly namespace: string;
  /** The object's name, or its `generateName` if it has no name yet. */
  readonly name: string;
  /**
   * Undefined for DELETE. For a subresource with its own kind, such as `binding`, an object of that kind. See
   * `kinds.ts`.
   */
  readonly object: KubeObject | undefined;
  readonly old: KubeObject | undefined;
  readonly user: UserInfo;
  readonly dryRun: boolean;
  readonly warn: (text: string) => void;
  /** Undefined for the API server's own writes, which bypass webhooks and policies. */
  readonly client: ClientRequest | undefined;
  /**
   * If true, the request represents objects of every name, and `matches` reports whether the plugin would match any of
   * those objects.
   */
  readonly isForAnyName?: boolean;
}

/**
 * The client request behind a write, for webhooks, policies and plugins that need to distinguish a patch from an
 * update.
 */
export interface ClientRequest {
  /** The authorized verb. For `patch`, the admission operation is UPDATE. */
  readonly verb: string;
  /** True for PUT and PATCH, even if they create the object. */
  readonly hasNameInPath?: boolean;
  /** `CreateOptions`, `UpdateOptions` or `DeleteOptions`. */
  readonly options: object | undefined;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
  /** Returns a delegation with which a controller can act as the request's user, for `subject` only. */
  delegate(subject: string): string;
  /** Adds an annotation to the request's audit events, if they are logged at this level or higher. */
  annotate(key: string, value: string, level?: "Metadata" | "Request"): void;
}

/** What plugins can read. The returned objects are shared and must not be mutated. */
export interface PluginContext {
  /** Reads from the watch cache, falling back to the store in case the namespace was just created. */
  namespace(name: string): Promise<DeepReadonly<KubeObject> | undefined>;
  /**
   * Like `namespace`, for ServiceAccounts. Waits for a new namespace's `default` account, which a controller creates.
   */
  serviceAccount(namespace: string, name: string): Promise<DeepReadonly<KubeObject> | undefined>;
  /** Reads from the watch cache. Returns an empty list if the kind is not served. */
  list(of: ResourceName, namespace: string): readonly DeepReadonly<KubeObject>[];
  get(of: ResourceName, key: ObjectKey): DeepReadonly<KubeObject> | undefined;
  /**
   * Returns the objects in the definition's version. An empty name means every object of the namespace, an empty
   * namespace all namespaces.
   */
  objects(definition: ResourceDefinition, of: ObjectKey): Promise<readonly KubeObject[]>;
  /**
   * Returns a function that computes a value from all objects of a resource, and caches it until one of them changes.
   */
  derived<T extends KubeObject, Derived>(of: ResourceName, derive: (objects: readonly T[]) => Derived): () => Derived;
  definitionOf(apiVersion: string, kind: string): ResourceDefinition | undefined;
  /** Returns the other definitions under which the same objects are served. */
  equivalents(definition: ResourceDefinition): readonly ResourceDefinition[];
  /** Converts between equivalent definitions without mutating the argument. */
  convert(object: KubeObject, from: ResourceDefinition, to: ResourceDefinition): KubeObject | Promise<KubeObject>;
  authorize(user: UserInfo, attributes: Attributes): MaybeAsyncDecision;
  /** Reports whether at least one of these actions is allowed. */
  allows(user: UserInfo, ...anyOf: readonly Attributes[]): Promise<boolean>;
  /** Returns the rules granted to the user in the namespace and cluster-wide. */
  rulesHeld(user: UserInfo, namespace: string): readonly PolicyRule[];
  /** Returns undefined when there is no such role. */
  rulesOfRole(ref: { kind: string; namespace: string; name: string }): readonly PolicyRule[] | undefined;
  uuid(): string;
  /** Resolves in a later turn of the event loop, so that other requests are served. */
  yieldToEventLoop(): Promise<void>;
  readonly defaultTolerationSeconds: DefaultTolerationSeconds;
  readonly externalIpRanges: readonly Cidr[] | undefined;
  readonly apiAddress?: (() => string | undefined) | undefined;
  readonly clusterDns?: ClusterDns | undefined;
  readonly webPorts?: readonly number[] | undefined;
  readonly staticDirectories: { follow(directory: StaticManifestDirectory): Promise<void> };
  readonly log: Logger;
  readonly webhooks: WebhookClient;
  readonly sendReview: SendReview;
  readonly metrics: Pick<ApiServerMetrics, "webhookCalled">;
  readonly clock: Pick<Clock, "monotonicMs" | "now">;
}

/** One plugin's section of the `--admission-control-config-file`. */
export interface PluginConfiguration {
  /** Undefined if the file has no section for this plugin. */
  readonly document: unknown;
  /** Returns the server of a kubeconfig. */
  reviewServer(path: string): Promise<AuthWebhookServer>;
  /** Returns the YAML and JSON files in a directory, sorted by name. */
  readManifests(directory: string): Promise<readonly ManifestFile[]>;
}

export interface StaticManifestDirectory {
  readonly path: string;
  readonly definitions: readonly ResourceDefinition[];
  read(): Promise<readonly ManifestFile[]>;
  /** Called with all objects at startup and after each change. */
  onChange(objects: readonly KubeObject[]): void;
}

export interface ManifestFile {
  readonly path: string;
  readonly text: string;
}

export interface AdmissionSettings {
  /** Plugin names from `--enable-admission-plugins`. `disable` comes from `--disable-admission-plugins`. */
  readonly enable: readonly string[];
  readonly disable: readonly string[];
  /** Keyed by plugin name. */
  readonly configurations?: ReadonlyMap<string, PluginConfiguration>;
}

/**
 * How long pods without their own tolerations stay on a not-ready or unreachable node. If unset, the time depends on
 * the pod.
 */
export interface DefaultTolerationSeconds {
  readonly notReady?: number | undefined;
  readonly unreachable?: number | undefined;
}
