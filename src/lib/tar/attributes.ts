/** The extended attributes that volume archives carry: those that a pod can read and set on its own files. */
import { getExtendedAttribute, listExtendedAttributes, setExtendedAttribute, SystemCallError } from "#lib/linux/io.ts";
import type { TarEntry } from "./header.ts";

export type Attributes = ReadonlyMap<string, Uint8Array>;

/** Called with the name of each attribute that is left out. */
type OnSkip = (attribute: string) => void;

/**
 * The rest of `security.*`, and `trusted.*`, take CAP_SYS_ADMIN, and the kernel, overlayfs and Samba trust them. A file
 * capability gives no more than the setuid bit of a file that root owns.
 */
const isCarried = (name: string): boolean =>
  /^(user\.[^\0\uFFFD]+|system\.posix_acl_(access|default)|security\.capability)$/.test(name);

/** Each host assigns its own labels, so their absence is no loss. */
const isLabel = (name: string): boolean => /^security\.(selinux|SMACK64\w*|apparmor|ima|evm)$/.test(name);

function carries(name: string, onSkip: OnSkip): boolean {
  if (!isCarried(name) && !isLabel(name)) onSkip(name);
  return isCarried(name);
}

/** Does not follow a symlink. Returns none on other systems than Linux. */
export function readAttributes(path: string, onSkip: OnSkip): Attributes {
  const attributes = new Map<string, Uint8Array>();
  for (const name of process.platform === "linux" ? listExtendedAttributes(path).toSorted() : []) {
    if (!carries(name, onSkip)) continue;
    const value = getExtendedAttribute(path, name);
    if (value === undefined) onSkip(name);
    else attributes.set(name, value);
  }
  return attributes;
}

/** An ACL in text form names users, whose IDs are unknown here. */
export function attributesOfEntry({ extendedAttributes, textAcls }: TarEntry, onSkip: OnSkip): Attributes {
  const all = Array.from(extendedAttributes, ([key, value]) => [unescapeName(key), value] as const);
  for (const type of textAcls) if (!extendedAttributes.has(`system.posix_acl_${type}`)) onSkip(`SCHILY.acl.${type}`);
  return new Map(all.filter(([name]) => carries(name, onSkip)));
}

/** GNU tar escapes `%` and `=` as in a URL, and bsdtar also spaces and all bytes above ASCII. */
const unescapeName = (key: string): string =>
  key.replaceAll(/(%[0-9A-F]{2})+/g, (escaped) => Buffer.from(escaped.replaceAll("%", ""), "hex").toString());

/** Skips those that the file system refuses, or that this user may not set. */
export function writeAttributes(path: string, attributes: Attributes, onSkip: OnSkip): void {
  // An access ACL also sets the mode, which may be read-only.
  for (const [name, value] of [...attributes].sort(([a], [b]) => b.localeCompare(a))) {
    try {
      if (process.platform === "linux") setExtendedAttribute(path, name, value);
      else onSkip(name);
    } catch (error) {
      if (!(error instanceof SystemCallError) || error.code === "EIO") throw error;
      onSkip(name);
    }
  }
}

const namedMax = 5;

/** Collects the skipped attributes for one warning. An archive chooses their names and their number. */
export class SkippedAttributes {
  readonly #names = new Set<string>();

  add(attribute: string): void {
    if (this.#names.size <= namedMax) this.#names.add(JSON.stringify(attribute.slice(0, 60)));
  }

  /** Returns undefined if there are none. */
  describe(): string | undefined {
    const names = [...this.#names].map((name, index) => (index < namedMax ? name : "and more"));
    return names.length === 0 ? undefined : `skipped the extended attributes ${names.join(", ")}`;
  }
}
