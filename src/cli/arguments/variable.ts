import { getKey } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";

/** Parses `NAME=VALUE`. A bare `NAME` takes its value from this process's environment. */
export function parseEnvVariable(text: string): [string, string] {
  const [, name, given] = /^([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  const value = name === undefined ? undefined : (given ?? getKey(process.env, name));
  if (name !== undefined && value !== undefined) return [name, value];
  throw new UsageError(`write a variable as NAME=VALUE; ${JSON.stringify(name ?? "")} has no value`);
}
