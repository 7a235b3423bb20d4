/** Returns the value of a command-line flag, such as `--objects 10`. */
export function stringFlag(name: string, preset: string): string {
  const index = process.argv.indexOf(name);
  return index < 0 ? preset : (process.argv[index + 1] ?? preset);
}

export const numberFlag = (name: string, preset: number): number => Number(stringFlag(name, String(preset)));

export const isJsonOutput = stringFlag("-o", "table") === "json";
