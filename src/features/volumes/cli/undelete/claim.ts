/** `agent undelete pvc`. */
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { deletedClaims, type KubeObject } from "#api/index.ts";
import { agentCommandFor } from "#api/problems/index.ts";
import { type Io, type Plan, UsageError } from "#cli/index.ts";
import { planNamespaceRestore } from "#features/backup/controllers/restore/namespace-plan.ts";
import { restoreObjects } from "#features/backup/controllers/restore/restore-objects.ts";
import { type FormerClaim, hasFiles } from "../../problems/deleted.ts";
import { planRestore } from "../restore.ts";
import { type Deletions, formatMinute, isClaimOf, matchesId, shortIdOf } from "./deletions.ts";
import { awaitBound, describeFiles, isUndeleted, markerOf, postponeExpiration, returnVolume } from "./return-volume.ts";

const { persistentVolumeClaims } = resourceReferences;

type UndeleteOptions = Parameters<typeof planRestore>[2] & { readonly id?: string | undefined };

export interface ClaimToUndelete {
  readonly namespace: string;
  readonly name: string;
  readonly deletions: Deletions;
}

export async function planClaim(
  io: Io,
  client: Client,
  wanted: ClaimToUndelete,
  options: UndeleteOptions,
): Promise<Plan> {
  const { namespace, name } = wanted;
  const command = (words: string) => agentCommandFor({ kind: "PersistentVolumeClaim", namespace, name }, words);
  const present = await undefinedIfNotFound(client.get(persistentVolumeClaims, { namespace, name }));
  const candidates = candidatesOf(wanted, options.id);
  const interrupted = candidates.find(({ volume }) => present?.spec.volumeName === volume.metadata.name);
  const former = interrupted ?? candidates[0];
  if (present && !interrupted && isUndeleted(present) && options.id === undefined) {
    const report = { text: `persistentvolumeclaim/${name} is back already\n`, data: { namespace, claim: name } };
    if (present.status?.phase === "Bound")
      return { interaction: "quiet", describe: () => report, apply: async (print) => print(report) };
  }
  const backupAdvice = `If it has a backup, "${command(`backup restore --claim ${name}`)}" restores that`;
  if (former === undefined) {
    throw new UsageError(
      `no files are kept for a deleted claim ${name} in the namespace ${namespace}; "agent undelete" lists what can be brought back. ${backupAdvice}`,
    );
  }
  const lost = (files: FormerClaim["files"]) =>
    new UsageError(
      `the claim ${name} cannot be brought back: its files ${describeFiles({ ...former, files })}. ${backupAdvice}`,
    );
  if (!hasFiles(former)) throw lost(former.files);
  const postpone = async () => former.record && postponeExpiration(io, client, deletedClaims, former.record);

  if (present && !interrupted) {
    // Without the ID, a repeated command would go on to the files of an earlier deletion.
    if (options.id === undefined || former.record === undefined) {
      const advice = former.record
        ? `To give it the deleted files, and set its own aside, run "${command(`undelete pvc ${name} --id ${shortIdOf(former.id)}`)}"`
        : `Delete it first, and add --id ${shortIdOf(former.id)}`;
      throw new UsageError(`the claim ${name} has been created again since its deletion. ${advice}`);
    }
    const plan = await planRestore(io, name, { ...options, namespace, directory: former.location! });
    return { ...plan, apply: (print) => postpone().then(() => plan.apply(print)) };
  }

  const data = { namespace, claim: name, id: former.id, volume: former.volume.metadata.name };
  const text = `This brings back the claim ${name} in ${namespace}, with its files from ${formatMinute(former.deletionTime)}.\n`;
  return {
    interaction: "quiet",
    describe: () => ({ text, data }),
    async apply(print) {
      await postpone();
      const input = { source: namespace, name: namespace, volumes: [], rules: [], unique: "" };
      const planned = planNamespaceRestore({ ...input, objects: [claimObjectOf(former)] });
      const { failures } = await restoreObjects({ client, world: io, signal: io.signal }, planned, markerOf(former.id));
      if (failures.length > 0) throw new UsageError(failures[0]!);
      const claim = await client.get(persistentVolumeClaims, { namespace, name });
      if (claim.spec.volumeName !== data.volume)
        throw new UsageError(`the claim ${name} has just been created again; repeat this command`);
      if (!(await returnVolume(io, client, former, claim))) throw lost("Gone");
      await awaitBound(io, client, namespace, [name]);
      print({ text: `persistentvolumeclaim/${name} is back, with its files\n`, data });
      if (former.files !== "Kept") io.error(`Warning: its files ${describeFiles(former)}\n`);
      return 0;
    },
  };
}

/** Returns the deletions of the claim in the namespace that exists now. Throws if there are only others. */
function candidatesOf({ namespace, name, deletions }: ClaimToUndelete, id: string | undefined): readonly FormerClaim[] {
  const named = deletions.claims.filter(
    (each) => isClaimOf(each, { namespace, claim: name }) && matchesId(each.id, id),
  );
  const live = deletions.liveNamespaces.get(namespace);
  const own = named.filter(({ namespaceUid }) => live !== undefined && namespaceUid === live.metadata.uid);
  const other = named.find(hasFiles);
  if (own.length > 0 || other === undefined) return own;
  const isSaved = deletions.namespaces.some(
    ({ metadata, status }) => metadata.name === other.namespaceUid && status?.parts,
  );
  const advice = [
    !live && isSaved && `Bring that back with "agent undelete namespace ${namespace}".`,
    other.record &&
      `"agent volume restore NAMESPACE/CLAIM --directory ${other.location}" gives the files to a claim of your choice.`,
  ];
  const whose = live ? `an earlier namespace named ${namespace}` : `the deleted namespace ${namespace}`;
  throw new UsageError([`the claim ${name} belonged to ${whose}.`, ...advice].filter(Boolean).join(" "));
}

/** Has no owners, because the garbage collector would delete it again. */
export const claimObjectOf = ({ claim: { metadata, spec }, volume }: FormerClaim): KubeObject =>
  ({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { ...metadata, ownerReferences: undefined },
    spec: { ...spec, volumeName: volume.metadata.name },
  }) as KubeObject;
