/** kubectl shows these two characters in the same way. */
const shortForms: Readonly<Record<string, string>> = { "\x1b": "^[", "\r": "\\r" };

/**
 * Replaces all control characters except tab and line feed with visible text, so that a terminal does not act on them.
 * JSON keeps its meaning: it has only DEL and C1 controls unescaped, and these become `\uXXXX`.
 */
export function escapeControls(text: string): string {
  return text.replaceAll(
    /[^\P{Cc}\t\n]/gu,
    (control) => shortForms[control] ?? `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
