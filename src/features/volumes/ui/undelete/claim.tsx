import { formatDateTime, Notice } from "#dashboard/browser/components/index.ts";
import { t } from "#dashboard/browser/state/index.ts";
import type { ClaimToUndelete } from "../../api/undelete/claim.ts";
import type { Replacement } from "../../api/undelete/replace-files.ts";
import type { Review, UndeleteSession } from "./session.ts";

export async function reviewClaim({ engine, context }: UndeleteSession, wanted: ClaimToUndelete): Promise<Review> {
  const key = `${wanted.namespace}/${wanted.name}`;
  const undeletion = await engine.readClaimUndeletion(context.client, wanted);
  if (undeletion.type !== "Ready" && undeletion.type !== "Recreated")
    throw new Error(t.undeleteRefusals[undeletion.type](key));

  const { type, former } = undeletion;
  const place = former.location ?? former.volume.metadata.name;
  const review = {
    title: t.undeletePrompt(key),
    text: t.undeleteClaimText(formatDateTime(Date.parse(former.deletionTime)), place),
    verb: t.undelete,
  };
  if (type === "Ready") {
    return {
      ...review,
      details: former.files !== "Kept" && <Notice tone="busy">{t.undeleteWaitsForNode}</Notice>,
      async act() {
        const outcome = await engine.undeleteClaim(context, former);
        if (outcome !== "Back") throw new Error(t.undeleteRefusals[outcome === "Lost" ? "Lost" : "Changed"](key));
        return t.undeleted(key);
      },
    };
  }

  const plan = async (): Promise<Replacement> => {
    const planned = await engine.planReplacement(context.client, former);
    if (planned.type === "Ready") return planned;
    throw new Error(
      planned.type === "BarePod" ? t.restoreLosesPod(planned.pod) : t.undeleteRefusals[planned.type](key),
    );
  };
  const reviewed = await plan();
  return {
    ...review,
    details: <Notice tone="busy">{t.undeleteReplaces(key)}</Notice>,
    isDangerous: true,
    async act() {
      // The dialog may have been open for long.
      const latest = await plan();
      if (latest.claim.metadata.uid !== reviewed.claim.metadata.uid) throw new Error(t.undeleteRefusals.Changed(key));
      await engine.replaceFiles(context, latest);
      return t.undeleted(key);
    },
  };
}
