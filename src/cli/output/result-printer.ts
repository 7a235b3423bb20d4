/** Prints the objects that a command has created or changed. */
import type { KubeObject } from "#api/index.ts";
import { defineFlags } from "../program/syntax.ts";
import type { Io } from "../terminal/io.ts";
import { type DryRun, dryRunNote, formatObject, isDataFormat, kindAndNameOf } from "./format.ts";
import { templateFormats, templateOf } from "./template.ts";

export const resultOutputFlag = defineFlags().outputs("json", "yaml", "name", ...templateFormats);

export interface ResultOptions {
  readonly output?: string;
  readonly dryRun?: DryRun;
}

/** `outcome` follows the object's name, as in `pod/web created`. Without it, only formats that show data print. */
export type ResultPrinter = (object: KubeObject, outcome: string | undefined) => void;

/** Call this before the first write, so that an invalid template changes nothing. */
export async function createResultPrinter(io: Io, { output, dryRun }: ResultOptions): Promise<ResultPrinter> {
  const template = await templateOf(io, { output });
  let separator = "";
  return (object, outcome) => {
    if (template) io.out(template(object));
    else if (isDataFormat(output)) io.out(separator + formatObject(object, output));
    else if (outcome !== undefined)
      io.out(`${kindAndNameOf(object)}${output === "name" ? "" : ` ${outcome}${dryRunNote(dryRun)}`}\n`);
    if (output === "yaml") separator = "---\n";
  };
}
