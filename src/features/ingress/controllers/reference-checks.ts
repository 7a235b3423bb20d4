/**
 * Validates the Secrets and ConfigMaps that routes reference. Each version is read once, and its data is not retained.
 */
import { resourceReferences } from "#api/client/index.ts";
import { keyOf } from "#api/index.ts";
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import {
  type ControllerContext,
  undefinedIfNotFound,
  type PolicyRule,
  type Watch,
  watch,
} from "#control/controllers/public.ts";
import {
  type DecodedData,
  decodedDataOf,
  type DataReference,
  formatDataReference,
  validateReferencedData,
} from "../api/routing/index.ts";
import type { RoutingOptions } from "./options.ts";

export const referencePermission: PolicyRule = {
  apiGroups: [""],
  resources: ["configmaps", "secrets"],
  verbs: ["get"],
};

const resources = { Secret: resourceReferences.secrets, ConfigMap: resourceReferences.configMaps };

export class ReferenceChecks {
  /** Enqueue `key` when an object from the last `update` changes. */
  readonly watches: readonly Watch[];
  readonly #context: ControllerContext<RoutingOptions>;
  readonly #informers;
  /** Keyed by reference name and use. */
  #checked = new Map<string, { readonly version: string | undefined; readonly problem: string | undefined }>();
  #names: ReadonlySet<string> = new Set();

  constructor(context: ControllerContext<RoutingOptions>, key: string) {
    this.#context = context;
    const informerOf = (kind: DataReference["kind"]) =>
      context.informers.informer<Secret | ConfigMap>(resources[kind], { metadataOnly: true });
    this.#informers = { Secret: informerOf("Secret"), ConfigMap: informerOf("ConfigMap") };
    this.watches = Object.entries(this.#informers).map(([kind, informer]) =>
      watch(informer, (object) => (this.#names.has(`${kind} ${keyOf(object)}`) ? [key] : [])),
    );
  }

  /** Validates these references and forgets all others. */
  async update(references: readonly DataReference[]): Promise<void> {
    this.#names = new Set(references.map(formatDataReference));
    const before = this.#checked;
    const checked: typeof before = new Map();
    for (const reference of references) {
      const { kind, namespace, name, use } = reference;
      const version = this.#informers[kind].get(`${namespace}/${name}`)?.metadata.resourceVersion;
      const known = checked.get(keyOfUse(reference)) ?? before.get(keyOfUse(reference));
      if (known !== undefined && known.version === version) {
        checked.set(keyOfUse(reference), known);
        continue;
      }
      const object =
        version &&
        (await undefinedIfNotFound(this.#context.client.get<Secret | ConfigMap>(resources[kind], { namespace, name })));
      const data = object ? decodedDataOf(kind, object) : undefined;
      checked.set(keyOfUse(reference), {
        version,
        problem: validateReferencedData(use, data) ?? this.#problemOfTls(use, data!),
      });
    }
    this.#checked = checked;
  }

  /** Returns undefined if the object is valid, or was not in the last `update`. */
  readonly problemOf = (reference: DataReference): string | undefined =>
    this.#checked.get(keyOfUse(reference))?.problem;

  #problemOfTls(use: DataReference["use"], data: DecodedData): string | undefined {
    const { hostCertificates } = this.#context.options;
    if (use === "certificate")
      return hostCertificates?.problemOf({ cert: data["tls.crt"]!, key: data["tls.key"]! }, []);
    return use === "authority"
      ? hostCertificates?.problemOfCa({ ca: data["ca.crt"]!, crl: data["ca.crl"] })
      : undefined;
  }
}

const keyOfUse = (reference: DataReference): string => `${formatDataReference(reference)} ${reference.use}`;
