/** The steps of a CA rotation, in which a new CA replaces all existing ones of the same name. */
import { fingerprintOf, splitPem } from "./authority.ts";
import type { KeyPair } from "./certificate.ts";

/**
 * After `trust`, the new CA is also trusted. After `sign`, it signs node certificates, and after `serve` also the
 * certificates that external clients verify. After `remove`, it is the only trusted CA.
 */
export const rotationSteps = ["trust", "sign", "serve", "remove"] as const;
export type RotationStep = (typeof rotationSteps)[number];

/** The PEM lists in a CA's files. The ServiceAccount token key has no certificates. */
export interface CaPemFiles {
  readonly certificates: string;
  readonly keys: string;
}

/** Returns the files after `step`, even if earlier steps were missed. `next.certificate` is empty for a bare key. */
export function rotateCa(present: CaPemFiles, next: KeyPair, step: RotationStep): CaPemFiles {
  const isNextFirst = { trust: false, sign: true, serve: true, remove: true }[step];
  return {
    certificates: merge(present.certificates, next.certificate, { step, isFirst: step === "serve" }),
    keys: merge(present.keys, next.key, { step, isFirst: isNextFirst }),
  };
}

function merge(present: string, next: string, { step, isFirst }: { step: RotationStep; isFirst: boolean }): string {
  if (next === "" || step === "remove") return next;
  const others = splitPem(present).filter((each) => fingerprintOf(each) !== fingerprintOf(next));
  return (isFirst ? [next, ...others] : [...others, next]).join("");
}
