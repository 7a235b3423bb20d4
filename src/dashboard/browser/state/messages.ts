/** Toast messages. */
import { signal } from "@preact/signals";
import { clock } from "./clock.ts";

export interface ToastMessage {
  readonly text: string;
  /** Success, server warning, or error. */
  readonly tone: "good" | "busy" | "bad";
  /** Returns the success message, unless it opens a dialog. */
  readonly undo?: (() => Promise<string | void>) | undefined;
}

export const toastMessages = signal<readonly ToastMessage[]>([]);

/** Shows a toast. Warnings and errors stay until they are dismissed. */
export function showToast(text: string, tone: ToastMessage["tone"] = "good", undo?: ToastMessage["undo"]): void {
  const message = { text, tone, undo };
  toastMessages.value = [...toastMessages.value.filter((each) => each.text !== text).slice(-3), message];
  if (tone === "good") clock.after(undo ? 30_000 : 5_000, () => dismissToast(message));
}

export function dismissToast(message: ToastMessage): void {
  toastMessages.value = toastMessages.value.filter((each) => each !== message);
}
