/** Returns the messages in a Warning header, such as those from Pod Security: `299 - "text", 299 - "text"`. */
export function parseWarningHeader(header: string | null): readonly string[] {
  return [...(header ?? "").matchAll(/299 \S+ "((?:[^"\\]|\\.)*)"/g)].map(([, text]) => text!.replace(/\\(.)/g, "$1"));
}
