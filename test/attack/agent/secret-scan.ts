/** Finds the secrets in stolen files by their shape, without knowing where kubun keeps them. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import type { Secret } from "#api/types/core.v1.ts";
import { keyFingerprint } from "#apiserver/encryption/ciphers.ts";
import { KeyRing } from "#apiserver/encryption/key-ring.ts";
import { withoutMirrorSuffix } from "#lib/base/io.ts";
import { openSnapshotLocation, readClusterSnapshot } from "#store/cluster-snapshot/index.ts";

export interface FoundSecret {
  /** `opaque` is any text that looks like 128 random bits or more, and any other value of a Secret. */
  readonly type: "privateKey" | "certificate" | "jwt" | "opaque";
  /** A relative path, a store key, or `secret:NAMESPACE/NAME/KEY`. */
  readonly location: string;
  readonly value: string;
}

const pemPattern = /-----BEGIN ([A-Z ]+)-----[^-]+-----END \1-----/g;
const jwtPattern = /eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+/g;
/** PEM in base64, as in a kubeconfig. */
const encodedPemPattern = /LS0tLS1CRUdJTi[A-Za-z0-9+/]+=*/g;
const opaquePattern =
  /\b[0-9a-f]{32,}\b|[A-Za-z0-9+/]{22,}=(?![\w"]\w)|(?<![\w-])(?=[\w-]*\d)(?=[\w-]*[A-Z])[\w-]{43}(?![\w-])/g;
const fileBytesMax = 16 * 2 ** 20;

function scanText(location: string, raw: string): readonly FoundSecret[] {
  const text = raw.replaceAll("\\n", "\n").replace(encodedPemPattern, (each) => Buffer.from(each, "base64").toString());
  const found = (type: FoundSecret["type"], values: readonly string[] | null) =>
    (values ?? []).map((value) => ({ type, location, value }));
  const pems = text.match(pemPattern) ?? [];
  return [
    ...found(
      "privateKey",
      pems.filter((pem) => pem.includes("PRIVATE KEY")),
    ),
    ...found(
      "certificate",
      pems.filter((pem) => pem.includes("BEGIN CERTIFICATE-")),
    ),
    ...found("jwt", text.match(jwtPattern)),
    ...found("opaque", text.replace(pemPattern, "").replace(jwtPattern, "").match(opaquePattern)),
  ];
}

/** Skips images, and the store's files and snapshots, which `scanSnapshotForSecrets` reads in their decoded form. */
export function scanDirectoryForSecrets(root: string, directory = root): readonly FoundSecret[] {
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    const location = withoutMirrorSuffix(relative(root, path));
    if (/^(runtime|member|history|backups|(cluster|last-backup)\.db)$/.test(location)) return [];
    if (entry.isDirectory()) return scanDirectoryForSecrets(root, path);
    const size = entry.isFile() ? statSync(path, { throwIfNoEntry: false })?.size : undefined;
    return size !== undefined && size < fileBytesMax ? scanText(location, readFileSync(path, "latin1")) : [];
  });
}

/** Scans the snapshot's files, kubun's own records, and the Secrets that one of `loot` decrypts. */
export async function scanSnapshotForSecrets(
  path: string,
  loot: readonly FoundSecret[],
): Promise<readonly FoundSecret[]> {
  const { files, kvs } = await openSnapshotLocation(dirname(path), {}).read(basename(path), readClusterSnapshot);
  const ring = new KeyRing(async () => undefined);
  const seeds = loot.map(({ value }) => Buffer.from(value, "base64")).filter(({ length }) => length === 32);
  ring.set({ keys: seeds.map((seed) => ({ name: keyFingerprint(seed), seed })), writeKey: undefined });
  const findings = [...files].flatMap(([location, bytes]) => scanText(location, Buffer.from(bytes).toString()));
  for (const { key, value } of kvs) {
    if (!key.startsWith("/registry/secrets/")) {
      const all = scanText(key, Buffer.from(value).toString());
      // API objects are full of hashes.
      findings.push(...all.filter(({ type }) => type !== "opaque" || !key.startsWith("/registry/")));
      continue;
    }
    const plain = KeyRing.keyOf(value)
      ? await Promise.try(() => ring.decrypt(value, key)).catch(() => undefined)
      : value;
    if (plain !== undefined) findings.push(...scanSecret(JSON.parse(Buffer.from(plain).toString())));
  }
  return findings;
}

function scanSecret({ metadata: { namespace, name }, data = {} }: Secret): readonly FoundSecret[] {
  return Object.entries(data).flatMap(([key, encoded]) => {
    const location = `secret:${namespace}/${name}/${key}`;
    const shaped = scanText(location, atob(encoded)).filter(({ type }) => type !== "opaque");
    return shaped.length > 0 ? shaped : [{ type: "opaque", location, value: atob(encoded) }];
  });
}
