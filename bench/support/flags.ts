/** Returns the value of a command-line flag, such as `--objects 10`. */
export function stringFlag(name: string, preset: string): string {
  const index = process.argv.indexOf(name);
  return index < 0 ? preset : (process.argv[index + 1] ?? preset);
}

export const numberFlag = (name: string, preset: number): number => Number(stringFlag(name, String(preset)));

export const isJsonOutput = stringFlag("-o", "table") === "json";

/** Returns the name that `--only` selects, or all names without that flag. */
export function selectedNames<Name extends string>(names: readonly Name[]): readonly Name[] {
  const selected = names.filter((name) => stringFlag("--only", name) === name);
  if (selected.length === 0) throw new Error(`--only must be one of: ${names.join(", ")}`);
  return selected;
}
