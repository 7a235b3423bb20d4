/** Syntax highlighting for code blocks. highlight.js runs only here, at build time, and is not sent to browsers. */
import type { DocShellCommand } from "./shell.ts";

interface Highlighter {
  registerLanguage(name: string, grammar: () => object): void;
  getLanguage(name: string): object | undefined;
  highlight(code: string, options: { readonly language: string }): { readonly value: string };
}

// Use require, because importing the library's declarations would add DOM types to the whole repository.
const highlighter = require("highlight.js/lib/core") as Highlighter;
for (const name of ["diff", "dockerfile", "go", "ini", "json", "typescript", "yaml"])
  highlighter.registerLanguage(name, require(`highlight.js/lib/languages/${name}`));

/** Replaces the library's bash grammar, which highlights every word that is also a Unix command, such as `top`. */
highlighter.registerLanguage("sh", () => ({
  contains: [
    { scope: "comment", begin: /(?<=^|\s)#/, end: /$/ },
    { scope: "string", begin: /'/, end: /'/ },
    { scope: "string", begin: /"/, end: /"/, contains: [{ match: /\\./ }] },
    { scope: "attr", match: /(?<=\s)--?[a-zA-Z][\w-]*/ },
  ],
}));

/** Returns HTML. Unknown languages stay plain. */
export function highlight(code: string, language: string): string {
  if (!highlighter.getLanguage(language)) return Bun.escapeHTML(code);
  return highlighter.highlight(code, { language }).value;
}

/** Highlights a console session. The copy button copies only the `command` spans. */
export function highlightTranscript(transcript: readonly DocShellCommand[]): string {
  const span = (name: string, html: string) => `<span class="${name}">${html}</span>`;
  const steps = transcript.map(({ prompt, command, output }) => {
    const typed = span("prompt", Bun.escapeHTML(prompt)) + span("command", highlight(command, "sh"));
    return output === "" ? typed : `${typed}\n${span("output", Bun.escapeHTML(output))}`;
  });
  return steps.join("\n");
}
