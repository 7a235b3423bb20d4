import { clock } from "./clock.ts";

/** Offers the texts to the user as one download. */
export function saveFile(name: string, parts: string[]): void {
  const href = URL.createObjectURL(new Blob(parts));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  clock.after(10_000, () => URL.revokeObjectURL(href));
}
