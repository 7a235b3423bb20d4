/** Validation of a Service's cluster IPs: `clusterIP`, `clusterIPs`, `ipFamilies` and `ipFamilyPolicy` must agree. */
import type { Draft } from "#api/meta/object.ts";
import { parseIp, duplicateChecker } from "#lib/base/index.ts";
import { validateIp } from "#api/meta/checks.ts";
import { validateOptionalOneOf } from "#api/meta/checks.ts";
import { duplicate, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { Service, ServiceSpec } from "#api/types/core.v1.ts";
import { isHeadless } from "./kinds.ts";

const families = ["IPv4", "IPv6"];
const policies = ["PreferDualStack", "RequireDualStack", "SingleStack"];
const listPath = "spec.clusterIPs";

export function validateClusterIps(service: Draft<Service>): FieldError[] {
  const spec = service.spec ?? ({} as ServiceSpec);
  const addresses = spec.clusterIPs ?? [];
  const errors = [
    ...validateFirst(spec, addresses),
    ...validateFamilies(spec.ipFamilies ?? []),
    ...validateOptionalOneOf("spec.ipFamilyPolicy", spec.ipFamilyPolicy, policies),
  ];
  const malformed = validateEach(addresses);
  errors.push(...malformed);
  if (addresses.length > 2) errors.push(invalidValue(listPath, addresses, "may only hold up to 2 values"));
  // The remaining checks compare addresses, so they need valid ones.
  if (malformed.length > 0) return errors;
  const found = addresses.map((each) => parseIp(each)?.family);
  if (addresses.length > 1 && new Set(found).size === 1) {
    errors.push(invalidValue(listPath, addresses, "may specify no more than one IP for each IP family"));
  }
  if (isHeadless(service)) return errors;
  for (const [index, family] of (spec.ipFamilies ?? []).entries()) {
    if (index >= addresses.length || found[index] === family) continue;
    const detail = `expected an ${family} value as indicated by \`ipFamilies[${index}]\``;
    errors.push(invalidValue(`${listPath}[${index}]`, addresses[index], detail));
  }
  return errors;
}

function validateFirst({ clusterIP }: ServiceSpec, addresses: readonly string[]): FieldError[] {
  if (!clusterIP) {
    if (addresses.length === 0) return [];
    return [invalidValue(listPath, addresses, "must be empty when `clusterIP` is not specified")];
  }
  if (addresses.length === 0) return [required(listPath)];
  return addresses[0] === clusterIP ? [] : [invalidValue(listPath, addresses, "first value must match `clusterIP`")];
}

function validateFamilies(list: readonly string[]): FieldError[] {
  const isRepeated = duplicateChecker(list);
  return list.flatMap((family, index) => {
    const path = `spec.ipFamilies[${index}]`;
    return [
      ...(families.includes(family) ? [] : [notSupported(path, family, families)]),
      ...(isRepeated(index) ? [duplicate(path, family)] : []),
    ];
  });
}

function validateEach(addresses: readonly string[]): FieldError[] {
  return addresses.flatMap((address, index) => {
    if (index === 0 && address === "None") {
      if (addresses.length === 1) return [];
      return [invalidValue(listPath, addresses, "'None' must be the first and only value")];
    }
    return validateIp(address, `${listPath}[${index}]`);
  });
}

/**
 * The first cluster IP of a Service is immutable. The second may be added and removed. ExternalName Services have none.
 */
export function validateClusterIpsUpdate(next: Draft<Service>, old: Draft<Service>): FieldError[] {
  if (next.spec?.type === "ExternalName" || old.spec?.type === "ExternalName") return [];
  if (isHeadless(old) && isHeadless(next)) return [];
  const errors = compareLists({
    before: old.spec?.clusterIPs ?? [],
    after: next.spec?.clusterIPs ?? [],
    path: listPath,
    noun: "clusterIP",
    policy: next.spec?.ipFamilyPolicy,
  });
  if (isHeadless(old) !== isHeadless(next)) return errors;
  return [
    ...errors,
    ...compareLists({
      before: old.spec?.ipFamilies ?? [],
      after: next.spec?.ipFamilies ?? [],
      path: "spec.ipFamilies",
      noun: "ipFamily",
      policy: next.spec?.ipFamilyPolicy,
    }),
  ];
}

interface Comparison {
  readonly before: readonly string[];
  readonly after: readonly string[];
  readonly path: string;
  readonly noun: string;
  readonly policy: string | undefined;
}

function compareLists({ before, after, path, noun, policy }: Comparison): FieldError[] {
  const changed = (index: number): FieldError => invalidValue(`${path}[${index}]`, after, "may not change once set");
  if (before.length === after.length) {
    return before.flatMap((value, index) => (value === after[index] ? [] : [changed(index)]));
  }
  const errors: FieldError[] = [];
  const released = before.length > after.length;
  if (released && after.length === 0) {
    errors.push(invalidValue(`${path}[0]`, after, `primary ${noun} can not be unset`));
  }
  if (before.length > 0 && after.length > 0 && before[0] !== after[0]) errors.push(changed(0));
  if (released && after.length === 1 && policy !== "SingleStack") {
    const detail = `must be 'SingleStack' to release the secondary ${noun === "clusterIP" ? "cluster IP" : "IP family"}`;
    errors.push(invalidValue("spec.ipFamilyPolicy", policy ?? null, detail));
  }
  return errors;
}
