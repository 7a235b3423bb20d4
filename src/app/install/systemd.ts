/** systemd, through its programs. */
import { existsSync } from "node:fs";
import { ConfigError } from "../config/config-error.ts";
import { unitName } from "./unit.ts";

/** The check is that of sd_booted(3). */
export const hasSystemd = (): boolean => existsSync("/run/systemd/system");

export async function systemctl(...words: readonly string[]): Promise<void> {
  const { code, text } = await run(["systemctl", ...words]);
  if (code !== 0) throw new ConfigError(`systemctl ${words.join(" ")} has failed: ${text}`);
}

export const isServiceActive = async (): Promise<boolean> =>
  (await run(["systemctl", "is-active", "--quiet", unitName])).code === 0;

/** Resolves with what the service has printed since `sinceMs`, a time of the wall clock. */
export async function readJournal(sinceMs: number): Promise<string> {
  const since = `--since=@${Math.floor(sinceMs / 1000)}`;
  await run(["journalctl", "--sync"]);
  const { text } = await run(["journalctl", "--identifier=kubun", since, "--lines=10", "--output=cat", "--quiet"]);
  return [...new Set(text.split("\n"))].join("\n");
}

async function run(command: readonly string[]): Promise<{ readonly code: number; readonly text: string }> {
  const child = Bun.spawn([...command], { stderr: "pipe" });
  const [output, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  return { code, text: (output + errors).trim() };
}
