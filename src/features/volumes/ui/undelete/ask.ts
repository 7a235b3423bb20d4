import { runWithToast } from "#dashboard/browser/components/index.ts";
import type { UndeleteTarget } from "./review.ts";

/** Waits until the deletion has finished, and then shows what would return. A toast says why nothing can. */
export function askToUndelete(target: UndeleteTarget): void {
  void runWithToast(import("./review.ts").then(({ reviewUndelete }) => reviewUndelete(target)));
}
