/**
 * Returns a single line without control or bidirectional formatting characters. Text from other users could otherwise
 * move the cursor or imitate kubun's output.
 */
export function oneLine(text: string): string {
  return text
    .replaceAll(/\s+/g, (space) => (/[\n\u2028\u2029]/.test(space) ? " " : space))
    .replaceAll(/[\p{Cc}\p{Bidi_Control}]/gu, "");
}

/** Like `oneLine`, but replaces the text beyond `lengthMax` with an ellipsis. */
export function shortLine(text: string, lengthMax = 300): string {
  const line = oneLine(text);
  return line.length > lengthMax ? `${line.slice(0, lengthMax).toWellFormed()}…` : line;
}

/** Like `shortLine`, but in double quotes, so that a reader can tell where another user's text ends. */
export const quotedLine = (text: string, lengthMax?: number): string => JSON.stringify(shortLine(text, lengthMax));

/** Quotes a name unless it is one ordinary word. Owner references and RBAC objects can have almost any name. */
export const displayName = (name: string): string => (/^[\w.:/@-]{0,253}$/.test(name) ? name : quotedLine(name, 100));
