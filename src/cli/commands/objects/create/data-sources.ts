/** The flags that provide the data of a ConfigMap or a Secret. */
import { parseList, parseKeyValueFlag } from "#cli/arguments/lists.ts";
import { UsageError } from "#cli/errors.ts";
import { defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { decodeText, parseEnvLines } from "#lib/base/index.ts";

export const dataFlags = defineFlags()
  .repeatable("--from-literal <key=value>", "a key and its value; repeatable")
  .repeatable("--from-file <path>", "a file, KEY=FILE, or every file in a directory; repeatable")
  .repeatable("--from-env-file <file>", "a file with one KEY=VALUE per line; repeatable");

/** Returns the values by key. Rejects if a key is invalid or appears twice. */
export async function readDataSources(
  io: Io,
  options: OptionsOf<typeof dataFlags>,
): Promise<ReadonlyMap<string, Uint8Array>> {
  const data = new Map<string, Uint8Array>();
  const add = (key: string, value: string | Uint8Array) => {
    if (!/^[-.\w]{1,253}$/.test(key))
      throw new UsageError(`${JSON.stringify(key)} is not a valid key; use only letters, digits, "-", "_" and "."`);
    if (data.has(key)) throw new UsageError(`the key ${JSON.stringify(key)} is specified twice`);
    data.set(key, typeof value === "string" ? new TextEncoder().encode(value) : value);
  };
  for (const text of options.fromLiteral) add(...parseKeyValueFlag("--from-literal", text));
  for (const source of parseList(options.fromFile)) {
    if (source.includes("=")) {
      const [key, path] = parseKeyValueFlag("--from-file", source);
      add(key, await io.files.readBytes(path));
    } else {
      for (const path of await io.files.filesAt(source))
        add(path.split(/[/\\]/).at(-1)!, await io.files.readBytes(path));
    }
  }
  for (const path of parseList(options.fromEnvFile)) {
    for (const [key, value, line] of parseEnvLines(decodeText(await io.files.readBytes(path), path), path)) {
      if (value === undefined) throw new UsageError(`${path}:${line}: expected NAME=VALUE`);
      add(key, value);
    }
  }
  return data;
}
