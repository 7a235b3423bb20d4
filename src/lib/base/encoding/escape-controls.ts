import { lookupTable } from "../collections/lookup-table.ts";

/** The same escapes that kubectl prints. */
const shortForms = lookupTable<string>({ "\x1b": "^[", "\r": "\\r" });

/**
 * Replaces all control characters except tab and line feed with visible text, so that a terminal does not interpret
 * them. JSON text stays equivalent: its only unescaped controls are DEL and C1, and these become `\uXXXX`.
 */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /[^\P{Cc}\t\n]/gu,
    (control) => shortForms[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
