import type { Random } from "#lib/base/index.ts";

/** The alphabet has no vowels and no digits that look like letters, so that no words appear. */
const alphabet = "bcdfghjklmnpqrstvwxz2456789";
const suffixLength = 5;
const nameLengthMax = 63;

export function generateName(prefix: string, random: Random): string {
  return prefix.slice(0, nameLengthMax - suffixLength) + randomSuffix(random);
}

export function randomSuffix(random: Random): string {
  let suffix = "";
  for (let index = 0; index < suffixLength; index++) suffix += alphabet[Math.floor(random.float() * alphabet.length)];
  return suffix;
}
