import { predecessorsMax } from "#api/application/index.ts";

/** Returns the value of a Node's annotation. Namespaces take turns, so that a long list cannot displace another. Pure. */
export function keptFilesOf(waiting: readonly { readonly uid: string; readonly namespace: string }[]): string {
  const sorted = waiting.toSorted((a, b) => (a.uid < b.uid ? -1 : 1));
  return [...Map.groupBy(sorted, ({ namespace }) => namespace).values()]
    .flatMap((own) => own.map(({ uid }, turn) => ({ uid, turn })))
    .toSorted((a, b) => a.turn - b.turn)
    .slice(0, predecessorsMax)
    .map(({ uid }) => uid)
    .join();
}
