/** Validation of signer names, and of what a pod may request from a signer. */
import { validateDomainPrefixedPath } from "#api/meta/checks.ts";
import { checkDns1123Label, checkDns1123Subdomain } from "#api/meta/names.ts";
import { type FieldError, invalidValue, required, tooLong } from "#api/meta/status.ts";
import { validateAnnotations } from "#api/meta/validate-meta.ts";

const domainLengthMax = 253;
const hourSeconds = 3600;

/**
 * Returns the range of `maxExpirationSeconds` of a pod's certificate: up to a day for Kubernetes' own signers, else 91
 * days.
 */
export function certificateLifetimeRangeOf(signerName: string): { readonly min: number; readonly max: number } {
  const isOwn = /^([^/]*\.)?kubernetes\.io(\/|$)/.test(signerName);
  return { min: hourSeconds, max: (isOwn ? 1 : 91) * 24 * hourSeconds };
}

/** Validated like annotations, but each key needs a domain prefix. */
export function validateSignerAnnotations(annotations: Record<string, string> | undefined, path: string): FieldError[] {
  const errors = validateAnnotations(annotations, path);
  if (errors.length > 0) return errors;
  return Object.keys(annotations ?? {}).flatMap((key) => validateDomainPrefixedPath(key.toLowerCase(), path));
}

/** A valid name looks like `example.com/some-signer`. */
export function validateSignerName(name: string, path: string): FieldError[] {
  const segments = name.split("/");
  const [domain = "", signer = ""] = segments;
  const errors = name === "" ? [required(path)] : [];
  if (segments.length !== 2) {
    const detail = "must be a fully qualified domain and path of the form 'example.com/signer-name'";
    return [...errors, invalidValue(path, name, detail)];
  }
  if (domain.length > domainLengthMax) errors.push(tooLong(path, domainLengthMax));
  const labels = domain.split(".");
  errors.push(...firstFaulty(labels, checkDns1123Label, domain, path));
  if (labels.length < 2) {
    errors.push(invalidValue(path, domain, "should be a domain with at least two segments separated by dots"));
  }
  return [...errors, ...firstFaulty(signer.split("."), checkDns1123Subdomain, signer, path)];
}

function firstFaulty(
  labels: readonly string[],
  check: (label: string) => string[],
  value: string,
  path: string,
): FieldError[] {
  const label = labels.find((each) => check(each).length > 0);
  if (label === undefined) return [];
  return check(label).map((message) =>
    invalidValue(path, value, `validating label ${JSON.stringify(label)}: ${message}`),
  );
}
