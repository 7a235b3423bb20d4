/**
 * Fields behind feature gates that upstream disables by default. Upstream drops them silently. kubun also drops them,
 * so that no object claims behavior it does not get, but warns the client.
 */
import type { KubeObject } from "../meta/object.ts";
import { type Field, type StructType, type Type, resolveStructType } from "../schema/index.ts";
import type { ResourceDefinition } from "./resource-definition.ts";

/** Gates that are disabled upstream but whose fields kubun supports. */
const gatesOn: ReadonlySet<string> = new Set([
  "ContainerStopSignals",
  "CrossNamespaceVolumeDataSource",
  "GenericWorkload",
]);

/** Removes gated fields from `object`, unless `old` already uses them. Returns a warning for each. */
export function dropGatedFields(
  definition: ResourceDefinition,
  object: KubeObject,
  old: KubeObject | undefined,
): string[] {
  if (definition.custom) return [];
  const type = resolveStructType(definition.type);
  const found = find(object, type);
  if (found.length === 0 || (old && find(old, type).length > 0)) return [];
  return found.map(({ parent, name, path, gate }) => {
    delete parent[name];
    return `${path} was dropped: the feature ${gate} is off`;
  });
}

interface Found {
  readonly parent: Record<string, unknown>;
  readonly name: string;
  readonly gate: string;
  path: string;
}

const nothing: readonly Found[] = [];

function find(value: unknown, type: Type): readonly Found[] {
  if (type.kind === "list") {
    return (value as unknown[]).flatMap((item, index) => below(`[${index}]`, find(item, type.element)));
  }
  if (type.kind === "map") {
    return Object.entries(value as object).flatMap(([key, item]) => below(`[${key}]`, find(item, type.value)));
  }
  if (type.kind !== "struct" || value === null) return nothing;
  const parent = value as Record<string, unknown>;
  let found = nothing;
  for (const { name, type: fieldType, gate } of fieldsToVisit(type)) {
    const child = parent[name];
    if (child === undefined || child === null) continue;
    const here = isOff(gate) ? [{ parent, name, gate, path: name }] : below(name, find(child, fieldType));
    if (here.length > 0) found = [...found, ...here];
  }
  return found;
}

function below(step: string, found: readonly Found[]): readonly Found[] {
  for (const each of found) each.path = `${step}${each.path.startsWith("[") ? "" : "."}${each.path}`;
  return found;
}

const isOff = (gate: string | undefined): gate is string => gate !== undefined && !gatesOn.has(gate);

const fieldsByType = new Map<StructType, readonly Field[]>();

/** Returns the fields that are gated or lead to a gated one. Most of an object is never visited. */
function fieldsToVisit(type: StructType): readonly Field[] {
  const known = fieldsByType.get(type);
  if (known) return known;
  // Ends the search in recursive types.
  fieldsByType.set(type, []);
  const fields = [...type.fields.values()].filter((field) => isOff(field.gate) || leadsToGate(field.type));
  fieldsByType.set(type, fields);
  return fields;
}

function leadsToGate(type: Type): boolean {
  if (type.kind === "list") return leadsToGate(type.element);
  if (type.kind === "map") return leadsToGate(type.value);
  return type.kind === "struct" && fieldsToVisit(type).length > 0;
}
