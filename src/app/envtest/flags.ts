/** Parses a Go-style command line. */

/** Values in order of appearance, keyed by flag name without dashes. */
export type EnvtestFlags = ReadonlyMap<string, readonly string[]>;

/** Reads `--name=value`, `--name value`, and `--name`, which means `true`. */
export function parseEnvtestFlags(words: readonly string[]): EnvtestFlags {
  const flags = new Map<string, string[]>();
  for (const [at, word] of words.entries()) {
    const [, name, value] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (name === undefined) continue;
    const next = words[at + 1];
    flags.getOrInsert(name, []).push(value ?? (next === undefined || next.startsWith("-") ? "true" : next));
  }
  return flags;
}
