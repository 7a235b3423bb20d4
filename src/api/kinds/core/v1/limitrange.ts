import type { Draft } from "#api/meta/object.ts";
import { getKey } from "#lib/base/index.ts";
import { createdAtColumn, nameColumn } from "../../columns.ts";
import { validateQualifiedName } from "#api/meta/checks.ts";
import { compareQuantities, formatQuantity, quantityMilliValue, tryParseQuantity } from "#api/meta/quantity.ts";
import type { Quantity } from "#api/meta/quantity.ts";
import { duplicate, forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource } from "../../resource-definition.ts";
import type { LimitRange, LimitRangeItem } from "#api/types/core.v1.ts";
import {
  isOvercommitAllowed,
  normalizeResourceList,
  validateContainerResourceName,
  validateResourceName,
} from "./pod/resources.ts";

const standardTypes = ["Pod", "Container", "PersistentVolumeClaim"];
const lists = ["max", "min", "default", "defaultRequest", "maxLimitRequestRatio"] as const;

export const limitRanges = defineResource<LimitRange>({
  group: "",
  version: "v1",
  kind: "LimitRange",
  plural: "limitranges",
  shortNames: ["limits"],
  namespaced: true,
  allowsCreateOnUpdate: true,
  roles: { read: "view" },
  defaults: ({ spec }) => {
    for (const item of spec?.limits ?? []) defaultItem(item);
  },
  prepareForCreate: ({ metadata }) => {
    metadata.name ||= metadata.uid;
  },
  validate,
  columns: [nameColumn, createdAtColumn],
});

/** Missing defaults for containers are derived from `max` and `min`. */
function defaultItem(item: LimitRangeItem): void {
  for (const list of lists) normalizeResourceList(item[list]);
  if (item.type !== "Container") return;
  item.default = { ...item.max, ...item.default };
  item.defaultRequest = { ...item.min, ...item.default, ...item.defaultRequest };
}

function validate({ spec }: Draft<LimitRange>): FieldError[] {
  const seen = new Set<string>();
  return (spec?.limits ?? []).flatMap((item, index) => {
    const path = `spec.limits[${index}]`;
    const type = item.type ?? "";
    const errors = validateType(type, `${path}.type`);
    if (seen.has(type)) errors.push(duplicate(`${path}.type`, type));
    seen.add(type);
    return [...errors, ...validateNames(item, path), ...validateItem(item, path)];
  });
}

function validateType(type: string, path: string): FieldError[] {
  const errors = validateQualifiedName(type, path);
  if (errors.length > 0 || type.includes("/") || standardTypes.includes(type)) return errors;
  return [invalidValue(path, type, "must be a standard limit type or fully qualified")];
}

/** Limits for pods cannot have defaults, because only containers have resources. */
function validateNames(item: LimitRangeItem, path: string): FieldError[] {
  const isPod = item.type === "Pod";
  const checkName = isPod || item.type === "Container" ? validateContainerResourceName : validateResourceName;
  const errors: FieldError[] = [];
  for (const list of lists) {
    const names = Object.keys(item[list] ?? {}).sort();
    if (isPod && (list === "default" || list === "defaultRequest")) {
      if (names.length > 0) errors.push(forbiddenField(`${path}.${list}`, "may not be specified when `type` is 'Pod'"));
      continue;
    }
    errors.push(...names.flatMap((name) => checkName(name, `${path}.${list}[${name}]`)));
  }
  if (item.type === "PersistentVolumeClaim" && !item.min?.["storage"] && !item.max?.["storage"]) {
    const detail = "either minimum or maximum storage value is required, but neither was provided";
    errors.push(required(`${path}.limits`, detail));
  }
  return errors;
}

function validateItem(item: LimitRangeItem, path: string): FieldError[] {
  const names = new Set(lists.flatMap((list) => Object.keys(item[list] ?? {})));
  return [...names].sort().flatMap((name) => validateAmounts(item, name, path));
}

interface Amount {
  readonly list: (typeof lists)[number];
  /** The name used in messages. */
  readonly label: string;
  readonly quantity: Quantity;
}

function validateAmounts(item: LimitRangeItem, name: string, path: string): FieldError[] {
  const amount = (list: Amount["list"], label: string): Amount | undefined => {
    const quantity = tryParseQuantity(getKey(item[list], name) ?? "");
    return quantity && { list, label, quantity };
  };
  const min = amount("min", "min value");
  const max = amount("max", "max value");
  const fallback = amount("default", "default value");
  const request = amount("defaultRequest", "default request value");
  const limit = fallback && { ...fallback, label: "default limit value" };
  return [
    ...inOrder(min, max, min, { name, path }),
    ...inOrder(min, request, request, { name, path }),
    ...inOrder(request, max, request, { name, path }),
    ...inOrder(request, limit, request, { name, path }),
    ...inOrder(min, fallback, min && fallback && { ...fallback, quantity: min.quantity }, { name, path }),
    ...inOrder(fallback, max, max && fallback && { ...fallback, quantity: max.quantity }, { name, path }),
    ...validateRatio(
      { min, max, ratio: amount("maxLimitRequestRatio", "ratio") },
      `${path}.maxLimitRequestRatio[${name}]`,
    ),
    ...validateNoOvercommit(fallback, request, name, `${path}.defaultRequest[${name}]`),
  ];
}

/** Returns an error if `low` is greater than `high`. `shown` is the field and the value that upstream reports. */
function inOrder(
  low: Amount | undefined,
  high: Amount | undefined,
  shown: Amount | undefined,
  { name, path }: { readonly name: string; readonly path: string },
): FieldError[] {
  if (!low || !high || !shown || compareQuantities(low.quantity, high.quantity) <= 0) return [];
  const [a, b] = [low, high].map(({ label, quantity }) => `${label} ${formatQuantity(quantity)}`);
  return [invalidValue(`${path}.${shown.list}[${name}]`, formatQuantity(shown.quantity), `${a} is greater than ${b}`)];
}

function validateRatio(
  { min, max, ratio }: { min: Amount | undefined; max: Amount | undefined; ratio: Amount | undefined },
  path: string,
): FieldError[] {
  if (!ratio) return [];
  const text = formatQuantity(ratio.quantity);
  const value = Number(quantityMilliValue(ratio.quantity)) / 1000;
  if (value < 1) return [invalidValue(path, text, `ratio ${text} is less than 1`)];
  if (!min || !max) return [];
  const greatest = Number(quantityMilliValue(max.quantity)) / Number(quantityMilliValue(min.quantity));
  if (!(value > greatest)) return [];
  return [invalidValue(path, text, `ratio ${text} is greater than max/min = ${greatest.toFixed(6)}`)];
}

function validateNoOvercommit(
  fallback: Amount | undefined,
  request: Amount | undefined,
  name: string,
  path: string,
): FieldError[] {
  if (!fallback || !request || isOvercommitAllowed(name)) return [];
  if (compareQuantities(fallback.quantity, request.quantity) === 0) return [];
  const [limit, asked] = [fallback, request].map(({ quantity }) => formatQuantity(quantity));
  const detail = `default value ${limit} must equal to defaultRequest value ${asked} in ${name}`;
  return [invalidValue(path, asked, detail)];
}
