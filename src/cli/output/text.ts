/** Running text for a terminal. */

const columns = 100;

/**
 * Returns one line without control characters. Texts of other users could otherwise move the cursor, or imitate our
 * lines.
 */
export function oneLine(text: string): string {
  return text.replaceAll(/\s*\n\s*/g, " ").replaceAll(/\p{Cc}/gu, "");
}

/** Breaks `text` between words. `head` precedes the first line, and the others are aligned with it. */
export function paragraph(head: string, text: string): string {
  const width = columns - head.length;
  const lines = oneLine(text).match(new RegExp(`\\S.{0,${width - 1}}(?=\\s|$)|\\S+`, "g")) ?? [];
  return `${head}${lines.join(`\n${" ".repeat(head.length)}`)}\n`;
}

/** Like `paragraph`, but a command that follows ", run: " gets a line of its own, unbroken, so that it can be copied. */
export function paragraphWithCommand(head: string, text: string): string {
  const [words = "", command] = text.split(/(?<=, run:) /, 2);
  return paragraph(head, words) + (command === undefined ? "" : `${" ".repeat(head.length)}  ${oneLine(command)}\n`);
}

/**
 * Returns a command as this user must type it: with `sudo`, and with a path such as `dist/agent`, if the present one
 * has them.
 */
export function asTyped(command: string): string {
  const path = /^[^/].*\/agent$/.test(process.argv0) ? shellWord(process.argv0) : "agent";
  const program = process.env["SUDO_USER"] ? `sudo ${path}` : path;
  return command.replace(/(?<=^|\| )agent(?= )/g, () => program);
}

/** Quotes a word for a shell. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
