/** Data files have one named JSON object per line. They are indexed in one pass; a line is parsed when it is needed. */

const PREFIX = '{"name":"';

/** Lines by the `name` that they begin with. Other lines are left out. */
export function indexLinesByName(text: string): ReadonlyMap<string, string> {
  const lines = new Map<string, string>();
  for (let start = 0; start < text.length;) {
    const found = text.indexOf("\n", start);
    const end = found < 0 ? text.length : found;
    if (text.startsWith(PREFIX, start)) {
      const nameStart = start + PREFIX.length;
      lines.set(text.slice(nameStart, text.indexOf('"', nameStart)), text.slice(start, end));
    }
    start = end + 1;
  }
  return lines;
}
