/** Wrappers for systemctl and journalctl. */
import { existsSync } from "node:fs";
import { errorMessage } from "#lib/base/index.ts";
import { runProgram } from "#lib/base/io.ts";
import { ConfigError } from "./config-error.ts";

export const unitName = "kubun.service";

/** The same check as sd_booted(3). */
export const hasSystemd = (): boolean => existsSync("/run/systemd/system");

/** A restart waits until the service has stopped and is ready again. By default, systemd allows 90 s for each. */
const systemctlMsMax = 10 * 60_000;

/** Returns the output. Throws ConfigError if the command fails. */
export async function systemctl(...words: readonly string[]): Promise<string> {
  const { stdout } = await runProgram(["systemctl", ...words], { timeoutMs: systemctlMsMax }).catch(
    (cause: unknown) => {
      throw new ConfigError(`failed to run "systemctl ${words.join(" ")}": ${errorMessage(cause)}`, { cause });
    },
  );
  return stdout;
}

export const isServiceActive = async (name = unitName): Promise<boolean> =>
  (await runProgram(["systemctl", "is-active", "--quiet", name], { exitCodes: "any" })).exitCode === 0;

export const readServiceProperty = async (name: "ActiveState" | "MainPID" | "NRestarts"): Promise<string> =>
  (await systemctl("show", `--property=${name}`, "--value", unitName)).trim();

/** Returns the service's last log lines since `sinceMs` (wall clock), or the error that prevented reading them. */
export async function readJournal(sinceMs: number): Promise<string> {
  const since = `--since=@${Math.floor(sinceMs / 1000)}`;
  try {
    await runProgram(["journalctl", "--sync"], { exitCodes: "any" });
    const command = ["journalctl", "--identifier=kubun", since, "--lines=10", "--output=cat", "--quiet"];
    const { stdout } = await runProgram(command);
    return [...new Set(stdout.trim().split("\n"))].join("\n");
  } catch (error) {
    return errorMessage(error);
  }
}

/** Quotes a path or a program according to systemd.syntax(7), escaping `%` specifiers. */
export const quoteSystemdWord = (word: string): string =>
  /^[\w/.:@[\]-]+$/.test(word) ? word : JSON.stringify(word).replaceAll("%", "%%");

/** systemd expands variables in a command's arguments, but not in its program. */
export const quoteSystemdArgument = (word: string): string => quoteSystemdWord(word).replaceAll("$", "$$$$");

export const systemdCommandLine = (words: readonly string[]): string =>
  words.map((word, index) => (index === 0 ? quoteSystemdWord : quoteSystemdArgument)(word)).join(" ");
