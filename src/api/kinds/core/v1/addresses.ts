/**
 * Validation of endpoint addresses. Loopback and link-local addresses are forbidden, because they refer to a different
 * host on each node.
 */
import {
  canonicalDialAddress,
  cloudMetadataAddresses,
  formatIp,
  parseIp,
  cidrContains,
  parseCidr,
  type Cidr,
} from "#lib/base/index.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";

const blocks = (...texts: readonly string[]): Cidr[] => texts.map(parseCidr).filter((each) => each !== undefined);

const special: readonly { readonly blocks: readonly Cidr[]; readonly detail: string }[] = [
  {
    blocks: blocks("127.0.0.0/8", "::1/128"),
    detail: "may not be in the loopback range (127.0.0.0/8, ::1/128)",
  },
  {
    blocks: blocks("169.254.0.0/16", "fe80::/10"),
    detail: "may not be in the link-local range (169.254.0.0/16, fe80::/10)",
  },
  {
    blocks: blocks("224.0.0.0/24", "ff02::/16"),
    detail: "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)",
  },
];

export function validateNonSpecialIp(text: string, path: string): FieldError[] {
  // A socket connects ::ffff:127.0.0.1 to 127.0.0.1.
  const address = parseIp(canonicalDialAddress(text) ?? "");
  if (!address) return [invalidValue(path, text, "must be a valid IP address")];
  const errors: FieldError[] = [];
  if (address.value === 0n) errors.push(invalidValue(path, text, `may not be unspecified (${formatIp(address)})`));
  for (const each of special) {
    if (each.blocks.some((block) => cidrContains(block, address))) {
      errors.push(invalidValue(path, text, each.detail));
    }
  }
  // Unlike upstream. The proxies would connect to such an endpoint from the node, which may reach it.
  if (errors.length === 0 && cloudMetadataAddresses.includes(formatIp(address)))
    errors.push(invalidValue(path, text, "may not be a cloud metadata address"));
  return errors;
}
