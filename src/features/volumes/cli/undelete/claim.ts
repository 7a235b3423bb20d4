/** `agent undelete pvc`. */
import type { Client } from "#api/client/index.ts";
import { agentCommandFor } from "#api/problems/index.ts";
import { type Io, type Plan, UsageError } from "#cli/index.ts";
import type { FormerClaim } from "../../api/former-claims.ts";
import {
  type ClaimToUndelete,
  postponeClaimExpiration,
  readClaimUndeletion,
  undeleteClaim,
} from "../../api/undelete/claim.ts";
import { planRestore } from "../restore.ts";
import { describeFiles, formatMinute, shortIdOf, undeleteContextOf } from "./deletions.ts";

export async function planClaim(
  io: Io,
  client: Client,
  wanted: ClaimToUndelete,
  options: Parameters<typeof planRestore>[2],
): Promise<Plan> {
  const { namespace, name } = wanted;
  const context = undeleteContextOf(io, client);
  const command = (words: string) => agentCommandFor({ kind: "PersistentVolumeClaim", namespace, name }, words);
  const undeletion = await readClaimUndeletion(client, wanted);
  if (undeletion.type === "Back") {
    const report = { text: `persistentvolumeclaim/${name} is back already\n`, data: { namespace, claim: name } };
    return { interaction: "quiet", describe: () => report, apply: async (print) => print(report) };
  }
  const backupAdvice = `If it has a backup, "${command(`backup restore --claim ${name}`)}" restores that`;
  if (undeletion.type === "NotKept") {
    throw new UsageError(
      `no files are kept for a deleted claim ${name} in the namespace ${namespace}; "agent undelete" lists what can be brought back. ${backupAdvice}`,
    );
  }
  const { type, former } = undeletion;
  if (type === "OtherNamespace") throw otherNamespaceError(wanted, former);
  const lost = (files: FormerClaim["files"]) =>
    new UsageError(
      `the claim ${name} cannot be brought back: its files ${describeFiles({ ...former, files })}. ${backupAdvice}`,
    );
  if (type === "Lost") throw lost(former.files);

  if (type === "Recreated") {
    // Without the ID, a repeated command would go on to the files of an earlier deletion.
    if (wanted.id === undefined || former.record === undefined) {
      const advice = former.record
        ? `To give it the deleted files, and set its own aside, run "${command(`undelete pvc ${name} --id ${shortIdOf(former.id)}`)}"`
        : `Delete it first, and add --id ${shortIdOf(former.id)}`;
      throw new UsageError(`the claim ${name} has been created again since its deletion. ${advice}`);
    }
    const plan = await planRestore(io, name, { ...options, namespace, directory: former.location! });
    return { ...plan, apply: (print) => postponeClaimExpiration(context, former).then(() => plan.apply(print)) };
  }

  const data = { namespace, claim: name, id: former.id, volume: former.volume.metadata.name };
  const text = `This brings back the claim ${name} in ${namespace}, with its files from ${formatMinute(former.deletionTime)}.\n`;
  return {
    interaction: "quiet",
    describe: () => ({ text, data }),
    async apply(print) {
      const outcome = await undeleteClaim(context, former);
      if (outcome === "Recreated")
        throw new UsageError(`the claim ${name} has just been created again; repeat this command`);
      if (outcome === "Lost") throw lost("Gone");
      print({ text: `persistentvolumeclaim/${name} is back, with its files\n`, data });
      if (former.files !== "Kept") io.error(`Warning: its files ${describeFiles(former)}\n`);
      return 0;
    },
  };
}

function otherNamespaceError({ namespace, name, deletions }: ClaimToUndelete, other: FormerClaim): UsageError {
  const live = deletions.liveNamespaces.get(namespace);
  const isSaved = deletions.namespaces.some(
    ({ metadata, status }) => metadata.name === other.namespaceUid && status?.parts,
  );
  const advice = [
    !live && isSaved && `Bring that back with "agent undelete namespace ${namespace}".`,
    other.record &&
      `"agent volume restore NAMESPACE/CLAIM --directory ${other.location}" gives the files to a claim of your choice.`,
  ];
  const whose = live ? `an earlier namespace named ${namespace}` : `the deleted namespace ${namespace}`;
  return new UsageError([`the claim ${name} belonged to ${whose}.`, ...advice].filter(Boolean).join(" "));
}
