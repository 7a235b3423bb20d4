/** Toast messages. */
import { signal } from "@preact/signals";
import { clock } from "./clock.ts";

export interface ToastMessage {
  readonly text: string;
  /** Success, server warning, or error. */
  readonly tone: "good" | "busy" | "bad";
}

export const toastMessages = signal<readonly ToastMessage[]>([]);

/** Shows a toast. Warnings and errors stay until they are dismissed. */
export function showToast(text: string, tone: ToastMessage["tone"] = "good"): void {
  const message = { text, tone };
  toastMessages.value = [...toastMessages.value.filter((each) => each.text !== text).slice(-3), message];
  if (tone === "good") clock.after(5_000, () => dismissToast(message));
}

export function dismissToast(message: ToastMessage): void {
  toastMessages.value = toastMessages.value.filter((each) => each !== message);
}
