/** Validation of the devices in a ResourceSlice: attributes, capacity, counters and taints. */
import { toInvalidFieldErrors, validateDns1123Label, validateOneOf, validateQualifiedName } from "#api/meta/checks.ts";
import { byteLength, checkLabelValue } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, required, tooLong, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { Device, DeviceAttribute, DeviceCounterConsumption, DeviceTaint } from "#api/types/resource.v1.ts";
import { validateBindingConditions } from "./binding.ts";
import { validateRequestPolicy } from "./capacity.ts";
import { validateBoundedList, validatePropertyName, validateSet } from "./names.ts";
import { deviceTaintEffects } from "./requests.ts";

const propertiesMax = 32;
const attributeValuesMax = 48;
const attributeBytesMax = 64;
const taintsMax = 16;
const consumptionsMax = 2;
const countersMax = 32;
const semanticVersion =
  /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(-(0|[1-9]\d*|\d*[a-zA-Z-][0-9a-zA-Z-]*)(\.(0|[1-9]\d*|\d*[a-zA-Z-][0-9a-zA-Z-]*))*)?(\+[0-9a-zA-Z-]+(\.[0-9a-zA-Z-]+)*)?$/;

export function validateDevice(device: Device, path: string): FieldError[] {
  const { attributes = {}, capacity = {}, consumesCounters, taints } = device;
  const errors = validateDns1123Label(device.name ?? "", `${path}.name`);
  const count = Object.keys(attributes).length + Object.keys(capacity).length;
  if (count > propertiesMax) {
    const detail = `the total number of attributes and capacities must not exceed ${propertiesMax}`;
    errors.push(invalidValue(path, count, detail));
  }
  const values = Object.values(attributes).reduce((sum, each) => sum + countOfValues(each), 0);
  if (values > attributeValuesMax) {
    errors.push(
      invalidValue(path, values, `the total number of attribute values must not exceed ${attributeValuesMax}`),
    );
  }
  for (const [name, attribute] of Object.entries(attributes)) {
    const field = `${path}.attributes`;
    errors.push(...validatePropertyName(name, field), ...validateAttribute(attribute, `${field}[${name}]`));
  }
  for (const [name, { value, requestPolicy }] of Object.entries(capacity)) {
    errors.push(...validatePropertyName(name, `${path}.capacity`));
    if (requestPolicy === undefined) continue;
    const field = `${path}.capacity[${name}].requestPolicy`;
    if (device.allowMultipleAllocations) errors.push(...validateRequestPolicy(value ?? "0", requestPolicy, field));
    else errors.push(forbiddenField(field, "allowMultipleAllocations must be true"));
  }
  return [
    ...errors,
    ...validateBoundedList(taints, taintsMax, `${path}.taints`, validateTaint),
    ...validateSet(consumesCounters, consumptionsMax, `${path}.consumesCounters`, {
      validate: validateConsumption,
      keyOf: ({ counterSet }) => counterSet,
    }),
    ...validateBindingConditions(device, path),
  ];
}

const listsOf = ({ bools, ints, strings, versions }: DeviceAttribute) => ({ bools, ints, strings, versions });

function countOfValues(attribute: DeviceAttribute): number {
  const inLists = Object.values(listsOf(attribute)).reduce((sum, list) => sum + (list?.length ?? 0), 0);
  return Math.max(inLists, 1);
}

function validateAttribute(attribute: DeviceAttribute, path: string): FieldError[] {
  const { bool, int, string, version } = attribute;
  const lists = listsOf(attribute);
  const errors = [
    ...(string === undefined ? [] : validateText(string, `${path}.string`)),
    ...(version === undefined ? [] : validateVersion(version, `${path}.version`)),
    ...(lists.strings ?? []).flatMap((each, index) => validateText(each, `${path}.strings[${index}]`)),
    ...(lists.versions ?? []).flatMap((each, index) => validateVersion(each, `${path}.versions[${index}]`)),
  ];
  for (const [name, list] of Object.entries(lists)) {
    if (list?.length === 0) errors.push(invalidValue(`${path}.${name}`, list, "must not be empty if specified"));
  }
  const given = [bool, int, string, version, ...Object.values(lists)].filter((each) => each !== undefined).length;
  if (given === 1) return errors;
  return [...errors, invalidValue(path, given === 0 ? "" : attribute, "exactly one value must be specified")];
}

function validateText(text: string, path: string): FieldError[] {
  return byteLength(text) > attributeBytesMax ? [tooLong(path, attributeBytesMax)] : [];
}

function validateVersion(text: string, path: string): FieldError[] {
  const detail = "must be a string compatible with semver.org spec 2.0.0";
  return [...(semanticVersion.test(text) ? [] : [invalidValue(path, text, detail)]), ...validateText(text, path)];
}

export function validateTaint({ key = "", value = "", effect }: DeviceTaint, path: string): FieldError[] {
  return [
    ...validateQualifiedName(key, `${path}.key`),
    ...toInvalidFieldErrors(`${path}.value`, value, checkLabelValue(value)),
    ...validateOneOf(`${path}.effect`, effect, deviceTaintEffects),
  ];
}

function validateConsumption({ counterSet, counters = {} }: DeviceCounterConsumption, path: string): FieldError[] {
  return [
    ...(counterSet ? validateDns1123Label(counterSet, `${path}.counterSet`) : [required(`${path}.counterSet`)]),
    ...validateCounters(counters, `${path}.counters`),
  ];
}

export function validateCounters(counters: object, path: string): FieldError[] {
  const names = Object.keys(counters);
  if (names.length === 0) return [required(path)];
  if (names.length > countersMax) return [tooMany(path, names.length, countersMax)];
  return names.flatMap((name) => validateDns1123Label(name, path));
}
