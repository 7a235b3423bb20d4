/** Plans what `agent undelete` would do, and shows it for confirmation. */
import { showConfirmation } from "#dashboard/browser/components/index.ts";
import { type DeletedObject, showToast, t } from "#dashboard/browser/state/index.ts";
import type { UndeleteContext } from "../../api/undelete/context.ts";
import { reviewClaim } from "./claim.tsx";
import { reviewNamespace } from "./namespace.tsx";
import { openUndeleteSession } from "./session.ts";

export interface UndeleteTarget extends DeletedObject {
  /** The deletion to undo. Defaults to the latest of that name. */
  readonly id?: string;
}

/** Rejects with the reason if the target cannot be brought back. */
export async function reviewUndelete({ kind, name, namespace = "default", id }: UndeleteTarget): Promise<void> {
  const session = await openUndeleteSession();
  const { engine, context } = session;
  const announcing: UndeleteContext = {
    ...context,
    awaitResult(awaited) {
      showToast(t.deletionUnfinished);
      return context.awaitResult(awaited);
    },
  };
  const target = kind === "Namespace" ? { namespace: name, claim: undefined } : { namespace, claim: name };
  const deletions = await engine.readSettledDeletions(announcing, target).catch((error: unknown) => {
    throw engine.isReason(error, "Forbidden") ? new Error(t.undeleteForbidden) : error;
  });
  showConfirmation(
    kind === "Namespace"
      ? await reviewNamespace(session, { name, id, deletions })
      : await reviewClaim(session, { namespace, name, id, deletions }),
  );
}
