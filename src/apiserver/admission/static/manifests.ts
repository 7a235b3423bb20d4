/** Parses the files in a `staticManifestsDir` into policies, bindings and webhook configurations (KEP-5793). Pure. */
import {
  decodeParsedObject,
  type Draft,
  groupVersion,
  invalid,
  type KubeObject,
  parseYamlDocuments,
  type ResourceDefinition,
  validateForCreate,
} from "#api/index.ts";
import { configurationRules, staticNameSuffix } from "#api/policies/index.ts";
import type { ValidatingWebhookConfiguration } from "#api/types/admissionregistration.v1.ts";
import type { ManifestFile } from "../plugin.ts";
import type { AdmissionPolicyBinding, AdmissionPolicy } from "../policies/bound-policies.ts";

/** Returns the defaulted objects, sorted by name. Throws on the first error, naming the file. */
export function parseManifests(
  files: readonly ManifestFile[],
  definitions: readonly ResourceDefinition[],
): readonly KubeObject[] {
  const objects = new Map<string, KubeObject>();
  for (const { path, text } of files) {
    try {
      for (const document of parseYamlDocuments(text).flatMap(itemsOf)) {
        const object = decode(document, definitions);
        const key = `${object.kind} ${object.metadata.name}`;
        if (objects.has(key)) throw new Error(`the ${key} is there twice`);
        objects.set(key, object);
      }
    } catch (error) {
      throw new Error(`${path}: ${(error as Error).message}`, { cause: error });
    }
  }
  for (const [key, { kind, spec }] of objects as Map<string, AdmissionPolicyBinding>) {
    const policy = `${kind!.replace(/Binding$/, "")} ${spec?.policyName}`;
    if (spec?.policyName && !objects.has(policy)) throw new Error(`the ${key} names the ${policy}, which no file has`);
  }
  return [...objects.values()].sort((a, b) => (a.metadata.name! < b.metadata.name! ? -1 : 1));
}

/** Items of a list such as `ValidatingAdmissionPolicyList` need not name their kind. */
function itemsOf(document: unknown): readonly unknown[] {
  const { apiVersion, kind, items } = document as KubeObject & { readonly items?: unknown };
  if (!String(kind).endsWith("List") || !Array.isArray(items)) return [document];
  return items.map((item) => ({ apiVersion, kind: kind!.slice(0, -"List".length), ...item }));
}

function decode(document: unknown, definitions: readonly ResourceDefinition[]): KubeObject {
  const { apiVersion, kind } = document as KubeObject;
  const definition = definitions.find((each) => each.kind === kind && groupVersion(each) === apiVersion);
  if (definition === undefined) {
    const wanted = `${definitions.map((each) => each.kind).join(" or ")} of ${groupVersion(definitions[0]!)}`;
    throw new Error(`expected ${wanted}, found ${kind} of ${apiVersion}`);
  }
  const { object, problems } = decodeParsedObject<KubeObject>(document, definition.type);
  if (problems.length > 0) throw new Error(problems.join(", "));
  const name = object.metadata?.name ?? "";
  if (!name.endsWith(staticNameSuffix)) throw new Error(`the name "${name}" must end with ${staticNameSuffix}`);
  definition.defaults?.(object);
  // API validation rejects the name suffix that static manifests must have, so validate the object without the suffix.
  const renamed = { ...object, metadata: { ...object.metadata, name: name.slice(0, -staticNameSuffix.length) } };
  const errors = validateForCreate({ ...definition, ...configurationRules[definition.plural] }, renamed);
  if (errors.length > 0) throw invalid({ group: definition.group, kind: definition.kind, name }, errors);
  const field = referenceToApi(object);
  if (field) throw new Error(`${name} cannot have ${field}, because it must work without objects of the API`);
  return object;
}

function referenceToApi(object: KubeObject): string | undefined {
  if ((object as AdmissionPolicy).spec?.paramKind) return "spec.paramKind";
  if ((object as AdmissionPolicyBinding).spec?.paramRef) return "spec.paramRef";
  const { webhooks = [] } = object as Draft<ValidatingWebhookConfiguration>;
  return webhooks.some(({ clientConfig }) => clientConfig.service) ? "clientConfig.service" : undefined;
}
