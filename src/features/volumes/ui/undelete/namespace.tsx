import { DescriptionList, formatDateTime, Notice } from "#dashboard/browser/components/index.ts";
import { showToast, t } from "#dashboard/browser/state/index.ts";
import type { NamespaceToUndelete } from "../../api/undelete/namespace.ts";
import type { Review, UndeleteSession } from "./session.ts";

export async function reviewNamespace(
  { engine, context }: UndeleteSession,
  wanted: NamespaceToUndelete,
): Promise<Review> {
  const { name, deletions } = wanted;
  const choice = engine.chooseDeletedNamespace(wanted);
  if (choice.type !== "Ready") throw new Error(t.undeleteRefusals[choice.type](name));

  const { record } = choice;
  const undeletion = engine.planNamespaceUndeletion(
    await engine.readSavedObjects(context.client, record),
    deletions.claims,
  );
  const { planned, claims, kept } = undeletion;
  const lost = claims.filter(({ former }) => !(former && kept.includes(former))).map((claim) => claim.name);
  const omissions = record.status?.omissions ?? [];
  const access = planned.flatMap((each) => engine.describeRestoredAccess(each.wanted) ?? []);
  const lines = (texts: readonly string[]) => texts.map((text) => <p lang="en">{text}</p>);
  return {
    title: t.undeletePrompt(name),
    text: t.undeleteNamespaceText(formatDateTime(Date.parse(record.metadata.creationTimestamp!)), planned.length),
    details: (
      <>
        <DescriptionList
          items={[
            [t.claims, kept.map(({ claim }) => claim.metadata.name).join(", ")],
            [t.undeleteAccess, lines(access)],
            [t.deletionStates.NotSaved, lines(omissions)],
          ]}
        />
        {kept.some(({ files }) => files !== "Kept") && <Notice tone="busy">{t.undeleteWaitsForNode}</Notice>}
        {lost.length > 0 && <Notice tone="busy">{t.undeleteLacksFiles(lost.join(", "))}</Notice>}
      </>
    ),
    verb: t.undelete,
    async act() {
      const outcome = await engine.undeleteNamespace(context, record, undeletion);
      if (outcome === undefined) throw new Error(t.undeleteRefusals.Taken(name));
      const { failures, losses, missingImages } = outcome;
      const missing = [
        ...(losses.length > 0 ? [t.undeleteLacksFiles(losses.map((each) => each.name).join(", "))] : []),
        ...missingImages.map(t.undeleteLacksImage),
        ...failures,
        ...omissions,
      ];
      if (missing.length === 0) return t.undeleted(name);
      const message = [t.undeletedPartly(name), ...missing].join(" ");
      // Only objects that were refused can be tried again.
      if (failures.length > 0) throw new Error(message);
      return showToast(message, "busy");
    },
  };
}
