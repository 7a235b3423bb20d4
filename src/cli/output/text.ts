/** Running text for a terminal. */

const columns = 100;

/** One line without control characters. Texts of other users could otherwise move the cursor, or imitate our lines. */
export function oneLine(text: string): string {
  return text.replaceAll(/\s*\n\s*/g, " ").replaceAll(/\p{Cc}/gu, "");
}

/** Breaks `text` between words. `head` precedes the first line, and the others are aligned with it. */
export function paragraph(head: string, text: string): string {
  const width = columns - head.length;
  const lines = oneLine(text).match(new RegExp(`\\S.{0,${width - 1}}(?=\\s|$)|\\S+`, "g")) ?? [];
  return `${head}${lines.join(`\n${" ".repeat(head.length)}`)}\n`;
}

/** A command as this user must type it: with `sudo` if the present one was run with it. */
export function asTyped(command: string): string {
  return process.env["SUDO_USER"] ? command.replace(/(^|\| )agent /g, "$1sudo agent ") : command;
}

/** A word for a shell. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
