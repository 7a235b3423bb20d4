/**
 * What an admission plugin is, which request it gets, and what it may read. Plugins import this file, not `index.ts`.
 */
import type { ClusterDns, KubeObject, ResourceDefinition, ResourceName } from "#api/index.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import type { Cidr, Clock, DeepReadonly, Logger } from "#lib/base/index.ts";
import type { ReviewServer } from "../access-settings.ts";
import type { Attributes } from "../authz/attributes.ts";
import type { Deciding } from "../authz/authorizer.ts";
import type { Metrics } from "../metrics.ts";
import type { SendReview } from "../outbound/review-server.ts";
import type { WebhookClient } from "../outbound/webhook-client.ts";
import type { ObjectKey } from "../registry/keys.ts";
import type { UserInfo } from "../types.ts";
import type { Reinvocation } from "./reinvocation.ts";

export interface AdmissionPlugin {
  /** `name` is upstream's name, where upstream has the plugin. */
  readonly name: string;
  /** An optional plugin is off, unless the flag `--enable-admission-plugins` names it. */
  readonly isOptional?: true;
  /** No flag can disable it. Upstream has such checks outside of admission. */
  readonly isRequired?: true;
  readonly operations: readonly AdmissionOperation[];
  /**
   * The plugin's result for one new object holds for every object that differs from it in the name only, until an
   * object of `reuseDependencies` (`index.ts`) changes. Without it, pods that this plugin matches are never made from
   * the template cache.
   */
  readonly isReusable?: true;
  matches(request: AdmissionRequest): boolean;
  /**
   * `configure` is called once before all requests, if the plugin is on. Throws if the configuration is not valid, or
   * missing and needed.
   */
  configure?(configuration: PluginConfiguration): void | Promise<void>;
  /** `admit` is the mutating half, and may change `request.object`. */
  admit?(request: AdmissionRequest, reinvocation: Reinvocation): void | Promise<void>;
  /** `validate` sees the object as it would be stored, and throws an ApiError to refuse it. */
  validate?(request: AdmissionRequest): void | Promise<void>;
}

/** Returns a value for `matches` that selects the requests for one resource or one of its subresources. */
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
  /** An object without a name has its `generateName` here. */
  readonly name: string;
  /**
   * `object` is undefined for DELETE. For a subresource with a kind of its own, such as `binding`, it is an object of
   * that kind (`kinds.ts`).
   */
  readonly object: KubeObject | undefined;
  readonly old: KubeObject | undefined;
  readonly user: UserInfo;
  readonly dryRun: boolean;
  readonly warn: (text: string) => void;
  /** `client` is undefined for writes of the API server itself. Webhooks and policies do not apply to those. */
  readonly client: ClientRequest | undefined;
  /** The request stands for objects of any name: `matches` answers whether it would match one of them. */
  readonly isForAnyName?: boolean;
}

/**
 * A ClientRequest is the client's request behind a write, for webhooks, policies and plugins that tell a patch from an
 * update.
 */
export interface ClientRequest {
  /** `verb` is the verb that was authorized. For `patch`, the admission operation is UPDATE. */
  readonly verb: string;
  /** `options` is `CreateOptions`, `UpdateOptions` or `DeleteOptions`. */
  readonly options: object | undefined;
  /** The signal is aborted when the client is gone. */
  readonly signal: AbortSignal;
  /** Adds an annotation to the events of the audit log that have this level or more. */
  annotate(key: string, value: string, level?: "Metadata" | "Request"): void;
}

/** A PluginContext holds what plugins may read. Objects from here are shared and must not be changed. */
export interface PluginContext {
  /** Reads from the watch cache, else from the store: the namespace may have been created a moment ago. */
  namespace(name: string): Promise<DeepReadonly<KubeObject> | undefined>;
  /**
   * Finds a ServiceAccount as `namespace` finds a namespace. The account `default` of a new namespace is waited for,
   * since a controller creates it.
   */
  serviceAccount(namespace: string, name: string): Promise<DeepReadonly<KubeObject> | undefined>;
  /** Reads from the watch cache. The list is empty where the kind is not served. */
  list(of: ResourceName, namespace: string): readonly DeepReadonly<KubeObject>[];
  get(of: ResourceName, key: ObjectKey): DeepReadonly<KubeObject> | undefined;
  /**
   * Returns the objects in the definition's version. An empty name means every object of the namespace, an empty
   * namespace all namespaces.
   */
  objects(definition: ResourceDefinition, of: ObjectKey): Promise<readonly KubeObject[]>;
  /**
   * Returns a function that computes a value from all objects of a resource. Its result is kept until one of them
   * changes.
   */
  derived<T extends KubeObject, Derived>(of: ResourceName, derive: (objects: readonly T[]) => Derived): () => Derived;
  definitionOf(apiVersion: string, kind: string): ResourceDefinition | undefined;
  /** Returns the other definitions under which the same objects are served. */
  equivalents(definition: ResourceDefinition): readonly ResourceDefinition[];
  /** Converts between equivalent definitions. Does not change its argument. */
  convert(object: KubeObject, from: ResourceDefinition, to: ResourceDefinition): KubeObject | Promise<KubeObject>;
  authorize(user: UserInfo, attributes: Attributes): Deciding;
  /** Resolves with whether at least one of these is allowed. */
  allows(user: UserInfo, ...anyOf: readonly Attributes[]): Promise<boolean>;
  /** Returns the rules that roles grant the user in the namespace and in the whole cluster. */
  rulesHeld(user: UserInfo, namespace: string): readonly PolicyRule[];
  /** Returns undefined when there is no such role. */
  rulesOfRole(ref: { kind: string; namespace: string; name: string }): readonly PolicyRule[] | undefined;
  uuid(): string;
  /** Resolves in a later turn of the event loop, so that other requests are served. */
  yieldToEventLoop(): Promise<void>;
  readonly defaultTolerationSeconds: DefaultTolerationSeconds;
  readonly externalIpRanges: readonly Cidr[] | undefined;
  readonly clusterDns?: ClusterDns | undefined;
  readonly staticFolders: { follow(folder: StaticFolder): Promise<void> };
  readonly log: Logger;
  readonly webhooks: WebhookClient;
  readonly sendReview: SendReview;
  readonly metrics: Pick<Metrics, "webhookCalled">;
  readonly clock: Pick<Clock, "monotonicMs" | "now">;
}

/** A PluginConfiguration is the part of a plugin in the file of `--admission-control-config-file`. */
export interface PluginConfiguration {
  /** `document` is undefined if the file has no document for this plugin. */
  readonly document: unknown;
  /** Returns the server of a kubeconfig. */
  reviewServer(path: string): Promise<ReviewServer>;
  /** Returns the YAML and JSON files of a folder, in the order of their names. */
  readManifests(folder: string): Promise<readonly ManifestFile[]>;
}

export interface StaticFolder {
  readonly path: string;
  readonly definitions: readonly ResourceDefinition[];
  read(): Promise<readonly ManifestFile[]>;
  /** Gets all objects, at the start and after each change. */
  onChange(objects: readonly KubeObject[]): void;
}

export interface ManifestFile {
  readonly path: string;
  readonly text: string;
}

export interface AdmissionSettings {
  /**
   * `enable` and `disable` hold the names of plugins, as in the flags `--enable-admission-plugins` and
   * `--disable-admission-plugins`.
   */
  readonly enable: readonly string[];
  readonly disable: readonly string[];
  /** The key is the name of the plugin. */
  readonly configurations?: ReadonlyMap<string, PluginConfiguration>;
}

/** Pods without tolerations of their own stay so long on such a node. Without a number, the time depends on the pod. */
export interface DefaultTolerationSeconds {
  readonly notReady?: number | undefined;
  readonly unreachable?: number | undefined;
}
