/** Creates resource definitions from a CustomResourceDefinition, one for each served version. */
import {
  compareVersions,
  defineResource,
  type Draft,
  groupVersion,
  isConditionTrue,
  type KubeObject,
  parseJsonPath,
  type ResourceDefinition,
  separateStatusStrategy,
  statusSubresource,
  type Subresource,
} from "#api/index.ts";
import type { CustomResourceDefinition, CustomResourceDefinitionVersion } from "#api/types/apiextensions.v1.ts";
import { printerColumnsOf } from "./columns.ts";
import {
  validateCustomResource,
  validateCustomResourceStatus,
  validateCustomResourceUpdate,
  finalizerWarningsOf,
} from "./object/validate-object.ts";
import { type ConvertObjects, StoredVersions } from "./versions.ts";

export interface CrdResourceOptions {
  /** Calls the conversion webhook. Undefined if versions differ only in `apiVersion`. */
  readonly convert?: ConvertObjects | undefined;
  /** Reloads the CRD with its schemas, which `definition` may lack. */
  readonly load?: () => Draft<CustomResourceDefinition>;
  /** A function, so that the resources need not be recreated when the CRD is deleted. */
  readonly isTerminating?: () => boolean;
}

/** Returns an empty list until the CRD's names are accepted. */
export function crdResourcesOf(
  definition: Draft<CustomResourceDefinition>,
  options: CrdResourceOptions = {},
): readonly ResourceDefinition[] {
  if (!isConditionTrue(definition.status?.conditions, "Established")) return [];
  const { convert, load = () => definition, isTerminating = () => isBeingDeleted(definition) } = options;
  const stored = new StoredVersions(definition, convert, load);
  return servedVersionsOf(definition)
    .toSorted((a, b) => compareVersions(a.name, b.name))
    .map((version) => resourceOf(definition, version, { stored, isTerminating }));
}

export const isBeingDeleted = ({ metadata }: Draft<CustomResourceDefinition>): boolean =>
  metadata.deletionTimestamp !== undefined;

/** While the CRD is being deleted, the storage version is also served, so that its objects can be deleted. */
export function servedVersionsOf(
  definition: Draft<CustomResourceDefinition>,
): readonly CustomResourceDefinitionVersion[] {
  const isLast = isBeingDeleted(definition);
  return definition.spec.versions.filter(({ served, storage }) => served || (isLast && storage));
}

function resourceOf(
  { metadata, spec, status }: Draft<CustomResourceDefinition>,
  version: CustomResourceDefinitionVersion,
  { stored, isTerminating }: { readonly stored: StoredVersions; readonly isTerminating: () => boolean },
): ResourceDefinition {
  const { group } = spec;
  const names = { ...spec.names, ...status?.acceptedNames };
  const apiVersion = groupVersion({ group, version: version.name });
  const versionSchema = stored.schemaOf(apiVersion);
  const scale = version.subresources?.scale;
  const fields = selectableFieldsOf(version);
  const definition = defineResource({
    group,
    version: version.name,
    kind: names.kind,
    plural: names.plural,
    singular: names.singular ?? names.kind.toLowerCase(),
    shortNames: names.shortNames ?? [],
    categories: names.categories ?? [],
    namespaced: spec.scope === "Namespaced",
    type: "",
    subresources: subresourcesOf(version, names.kind),
    hasGeneration: true,
    defaults: (object) => versionSchema.complete(object),
    ...(version.subresources?.status
      ? {
          // A new object of a built-in kind has an empty status, but a custom resource has none.
          prepareForCreate: (object) => void Reflect.deleteProperty(object, "status"),
          prepareForUpdate: separateStatusStrategy.prepareForUpdate,
        }
      : {}),
    validateCreate: (object) => validateCustomResource({ schema: versionSchema.schema, scale }, object),
    validateUpdate: (next, old) => validateCustomResourceUpdate({ schema: versionSchema.schema, scale }, next, old),
    validateStatusUpdate: (next, old) =>
      validateCustomResourceStatus({ schema: versionSchema.schema, scale }, next, old),
    warnings: finalizerWarningsOf,
    columns: printerColumnsOf(version.additionalPrinterColumns),
    ...(fields.length > 0 ? { selectableFields: (object: KubeObject) => readFields(fields, object) } : {}),
    custom: {
      id: JSON.stringify([metadata.uid, metadata.generation, names]),
      selectableFields: fields.map(({ name }) => name),
      listKind: names.listKind ?? `${names.kind}List`,
      schema: () => versionSchema.schema,
      isTerminating,
      deprecation: deprecationOf(spec, version),
      scale,
      source: stored.load,
      convertsByWebhook: stored.convertsByWebhook,
      storageApiVersion: stored.storageApiVersion,
      fromStored: (objects) => stored.fromStored(objects, apiVersion),
      toStored: (object) => stored.toStored(object),
    },
  });
  // The type is a getter, because most custom kinds never have objects, and then their type is never needed.
  return Object.defineProperty(definition, "type", { get: () => versionSchema.type, enumerable: true });
}

function subresourcesOf({ subresources }: CustomResourceDefinitionVersion, kind: string): readonly Subresource[] {
  return [
    ...(subresources?.status ? [statusSubresource(kind)] : []),
    ...(subresources?.scale
      ? [{ ...statusSubresource("Scale"), name: "scale", group: "autoscaling", version: "v1" }]
      : []),
  ];
}

interface ReadableField {
  readonly name: string;
  read(object: KubeObject): string;
}

/** The name of a field is its path, such as `spec.color`. */
function selectableFieldsOf({ selectableFields = [] }: CustomResourceDefinitionVersion): readonly ReadableField[] {
  return selectableFields.flatMap(({ jsonPath }) => {
    const path = parseJsonPath(jsonPath);
    return path ? [{ name: jsonPath.slice(1), read: (object) => String(path(object)[0] ?? "") }] : [];
  });
}

const readFields = (fields: readonly ReadableField[], object: KubeObject): Record<string, string> =>
  Object.fromEntries(fields.map(({ name, read }) => [name, read(object)]));

function deprecationOf(
  { group, names, versions }: Draft<CustomResourceDefinition>["spec"],
  { name, deprecated, deprecationWarning }: CustomResourceDefinitionVersion,
): string | undefined {
  if (!deprecated) return undefined;
  if (deprecationWarning !== undefined) return deprecationWarning;
  const [better] = versions
    .filter((each) => each.served && !each.deprecated && compareVersions(each.name, name) < 0)
    .map((each) => each.name)
    .sort(compareVersions);
  const text = `${group}/${name} ${names.kind} is deprecated`;
  return better === undefined ? text : `${text}; use ${group}/${better} ${names.kind}`;
}
