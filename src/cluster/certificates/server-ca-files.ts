/** Keeps a server's CA files intact, and applies the steps of CA rotations to them. */
import {
  caFiles,
  type ClusterPki,
  findPkiDamage,
  crossCertificateFile,
  fingerprintOf,
  type PkiDirectory,
  rotateCaFiles,
  unseal,
} from "#lib/pki/index.ts";
import type { RepairLog } from "#lib/scrub/index.ts";
import { type CaRecord, readCaRecords } from "#store/cluster/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { inspectNodeCertificates } from "./node-certificates.ts";

export interface ServerIdentity {
  readonly storage: Storage;
  readonly nodeName: string;
  readonly directory: PkiDirectory;
}

/**
 * Updates the CA files to match the cluster's records. Returns the CAs that are no longer trusted, in PEM.
 *
 * @throws Error if this server was not given a new CA key. It cannot ask for one, or a copy of its disk could too.
 */
export async function syncCaFiles(server: ServerIdentity): Promise<readonly string[]> {
  const { storage, directory, nodeName } = server;
  const records = await readCaRecords(storage, true);
  if (records.length === 0) return [];
  const { authorities } = inspectNodeCertificates(directory, nodeName);
  const trusted = new Set(authorities.map(({ fingerprint }) => fingerprint));
  const lacking = records.filter((record) =>
    record.replacement ? !takeStep(server, record) : isBehind(record, trusted),
  );
  if (lacking.length > 0) {
    throw new Error(
      `this server missed the rotation of ${lacking.map(({ name }) => name).join(", ")}; ` +
        `run "agent member remove ${nodeName}" on another server, and join again with a new token`,
    );
  }
  for (const record of records.filter(({ newest }) => trusted.has(newest))) saveCrossCertificate(directory, record);
  return records
    .filter(({ replacement }) => replacement === undefined || replacement.step === "remove")
    .flatMap(({ rotationProofs }) => rotationProofs.map(({ before }) => before));
}

/** A server whose CA is in no record is ahead of them, because `agent recover` has used an older snapshot. */
const isBehind = ({ newest, rotationProofs }: CaRecord, trusted: ReadonlySet<string>): boolean =>
  !trusted.has(newest) && rotationProofs.some(({ before }) => trusted.has(fingerprintOf(before)));

/** Returns false if the record has no copy of the new CA key for this server. */
function takeStep({ directory, nodeName }: ServerIdentity, { name, replacement }: CaRecord): boolean {
  const { certificate, keys, step } = replacement!;
  if (rotateCaFiles(directory, name, { next: { certificate }, step })) return true;
  if (!Object.hasOwn(keys, nodeName)) return false;
  const key = unseal(directory.read("node.key"), keys[nodeName]!);
  return rotateCaFiles(directory, name, { next: { certificate, key }, step });
}

/** Keeps the previous cross-certificate until the new CA signs the serving certificate. */
function saveCrossCertificate(directory: PkiDirectory, { crossCertificate, replacement }: CaRecord): void {
  if (crossCertificate === undefined || replacement?.step === "trust" || replacement?.step === "sign") return;
  const isSaved = directory.has(crossCertificateFile) && directory.read(crossCertificateFile) === crossCertificate;
  if (!isSaved) directory.write(crossCertificateFile, crossCertificate);
}

/** Rewrites the keys and CAs that have been lost together with their mirrors, because the next start needs them. */
export function repairCaFiles(directory: PkiDirectory, pki: ClusterPki, repairs: RepairLog): void {
  const inMemory = Object.entries({ ...caFiles(pki), "node.key": pki.nodeKey });
  const onDisk = new Map(
    inMemory.filter(([name]) => directory.has(name)).map(([name]) => [name, directory.read(name)]),
  );
  const changed = inMemory.filter(([name, text]) => onDisk.get(name) !== text);
  // A changed file that is valid is ahead of the memory, during a rotation.
  const damaged = changed.length === 0 ? [] : findPkiDamage(onDisk);

  for (const [name, text] of changed) {
    const damage = onDisk.has(name) ? damaged.find((each) => each.name === name)?.reason : "missing";
    if (damage === undefined) continue;
    const path = `${directory.path}/${name}`;
    repairs.quarantine(path);
    directory.write(name, text);
    repairs.report({ path, damage, source: "memory" });
  }
}
