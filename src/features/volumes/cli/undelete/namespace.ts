/** `agent undelete namespace`. */
import type { Client } from "#api/client/index.ts";
import { readSavedObjects } from "#api/client/saved-objects/index.ts";
import type { DeletedNamespace } from "#api/index.ts";
import { agentCommandFor } from "#api/problems/index.ts";
import { type Io, type Plan, UsageError, withProgress } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { planNamespaceUndeletion } from "../../api/undelete/namespace-plan.ts";
import {
  chooseDeletedNamespace,
  type LostClaim,
  type NamespaceToUndelete,
  undeleteNamespace,
} from "../../api/undelete/namespace.ts";
import { describeFiles, formatMinute, shortIdOf, undeleteContextOf } from "./deletions.ts";

export async function planNamespace(io: Io, client: Client, wanted: NamespaceToUndelete): Promise<Plan> {
  const { name, deletions } = wanted;
  const record = chooseRecord(wanted);
  if (record === undefined) {
    const report = { text: `namespace/${name} is back already\n`, data: { namespace: name } };
    return { interaction: "quiet", describe: () => report, apply: async (print) => print(report) };
  }
  const saved = await readSavedObjects(client, record).catch((error: unknown) => {
    throw new UsageError(`failed to read the saved objects of ${name}: ${errorMessage(error)}. ${claimsAdvice}`);
  });
  const undeletion = planNamespaceUndeletion(saved, deletions.claims);
  const { planned, claims, kept } = undeletion;
  const { name: id, creationTimestamp } = record.metadata;
  const summary = {
    namespace: name,
    id,
    objects: planned.length,
    claims: kept.map(({ claim }) => claim.metadata.name),
  };
  const text = `This brings back the namespace ${name} as it was on ${formatMinute(creationTimestamp!)}: ${planned.length} objects, and the files of ${kept.length} of its ${claims.length} claims with data.\n`;

  return {
    interaction: "quiet",
    describe: () => ({ text, data: summary }),
    async apply(print) {
      const outcome = await withProgress(io, "bringing back the objects and claims", () =>
        undeleteNamespace(undeleteContextOf(io, client), record, undeletion),
      );
      if (outcome === undefined) throw takenError(record);

      const { objectCount, returned, failures, access } = outcome;
      const warnings = [
        ...kept.flatMap((former) =>
          former.files !== "Kept"
            ? `the files of the claim ${former.claim.metadata.name} ${describeFiles(former)}`
            : [],
        ),
        ...access,
      ];
      const errors = [
        ...failures,
        ...outcome.losses.map((each) => describeLoss(name, each)),
        ...outcome.missingImages.map((each) => `the image ${each} is gone; build, push or load it again`),
        ...(record.status?.omissions ?? []).map((each) => `this could not be saved at the deletion: ${each}`),
      ];
      print({
        text: `namespace/${name} is ${errors.length > 0 ? "partly " : ""}back, with ${objectCount} objects and the files of ${returned.length} ${returned.length === 1 ? "claim" : "claims"}\n`,
        data: { ...summary, objects: objectCount, claims: returned, warnings, errors },
      });
      for (const each of warnings) io.error(`Warning: ${oneLine(each)}\n`);
      if (access.length > 0) io.error('What "agent user revoke" has revoked stays revoked.\n');
      for (const { claim, id: claimId } of outcome.earlierClaims) {
        const command = `agent undelete pvc ${claim.metadata.name} -n ${name} --id ${shortIdOf(claimId)}`;
        io.error(
          `The claim ${claim.metadata.name} was deleted before the namespace. To bring it back too: ${command}\n`,
        );
      }
      for (const each of errors) io.error(`Error: ${oneLine(each)}\n`);
      if (failures.length > 0) io.error("Fix the causes, and run this command again to create the missing objects.\n");
      return errors.length > 0 ? 1 : 0;
    },
  };
}

function describeLoss(namespace: string, { name, isRecreated, former }: LostClaim): string {
  const command = (words: string) => `"${agentCommandFor({ kind: "PersistentVolumeClaim", namespace, name }, words)}"`;
  if (isRecreated)
    return `the claim ${name} has been created again with other files; run ${command(`undelete pvc ${name}`)}`;
  const files = former ? describeFiles(former) : "were not kept";
  return `the files of the claim ${name} ${files}. Its pods wait: restore a backup with ${command(`volume restore ${name}`)}, or delete the claim and create an empty one`;
}

const claimsAdvice =
  '"agent volume list" shows the files of its claims, and "agent volume restore --directory" gives them to new ones';

/** Returns undefined if an earlier run has finished. */
function chooseRecord(wanted: NamespaceToUndelete): DeletedNamespace | undefined {
  const { name } = wanted;
  const choice = chooseDeletedNamespace(wanted);
  if (choice.type === "Back") return undefined;
  if (choice.type === "NotKept") {
    throw new UsageError(
      `no objects are kept for a deleted namespace ${name}; "agent undelete" lists what can be brought back. If it has a backup, "agent backup restore -n ${name}" restores that`,
    );
  }
  const { type, record } = choice;
  if (type === "NotSaved") {
    const cause = record.status?.error ?? "its deletion was forced";
    throw new UsageError(`the objects of ${name} could not be saved: ${cause}. ${claimsAdvice}`);
  }
  if (type === "Taken") throw takenError(record);
  return record;
}

const takenError = ({ metadata, spec: { namespace } }: DeletedNamespace) =>
  new UsageError(
    `another namespace is named ${namespace} now, and gets none of the deleted data. Delete it, and run "agent undelete namespace ${namespace} --id ${shortIdOf(metadata.name)}"`,
  );
