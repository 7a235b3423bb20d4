/** Turns restic failures into actionable errors. Before restic 0.17 every failure exits with 1, so only stderr tells them apart. Pure. */
import * as v from "valibot";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import { mentionsDamage } from "./damage.ts";
import { type FailureReason, ResticError } from "./types.ts";

export const resticMissing = "restic is not installed";
export const resticInstallHint =
  'Install it on every node, for example with "apt install restic" or "dnf install restic"';

const patterns: readonly (readonly [FailureReason, RegExp])[] = [
  ["Full", /no space left on device|disk quota exceeded|507 Insufficient Storage|\(507\)|XMinioStorageFull/i],
  ["WrongPassword", /wrong password or no key found/],
  ["Locked", /repository is already locked/],
  ["NoRepository", /unable to open config file.*(no such file|does not exist)|repository does not exist/i],
];

const detailLengthMax = 500;

export const resticFailureReason = (output: string): FailureReason =>
  patterns.find(([, pattern]) => pattern.test(output))?.[0] ?? (mentionsDamage(output) ? "Damaged" : "Other");

const messageSchema = v.object({
  message: v.optional(v.string()),
  error: v.optional(v.object({ message: v.string() })),
});

/** With `--json`, restic 0.18 reports its errors as JSON. */
function textOfLine(line: string): string {
  const report = line.startsWith("{") ? tryDecodeJson(messageSchema, line) : undefined;
  return report?.message ?? report?.error?.message ?? line;
}

/** @see github.com/restic/restic, cmd/restic/main.go */
export const exitReasons: ReadonlyMap<number, FailureReason> = new Map([
  [10, "NoRepository"],
  [11, "Locked"],
  [12, "WrongPassword"],
]);

/** Without a `known` reason, the text decides. */
export function resticErrorOf(label: string, stderr: string, known?: FailureReason): ResticError {
  const output = stderr.split("\n").map(textOfLine).join("\n");
  const reason = known ?? resticFailureReason(output);
  return new ResticError(reason, `${label} ${explanationOf(reason, output)}`);
}

function explanationOf(reason: FailureReason, output: string): string {
  switch (reason) {
    case "Full":
      return 'is full; free up space there, or delete older backups with "agent backup delete"';
    case "WrongPassword":
      return "has a different password; pass the correct one with --password-file";
    case "NoRepository":
      return "does not exist; check the target, and that its disk is mounted";
    case "Locked": {
      const holder = /PID \d+ on \S+/.exec(output)?.[0] ?? "another process";
      return `is locked by ${holder}; if that process has exited, wait up to 30 minutes for the lock to expire, or run "restic unlock --remove-all"`;
    }
    case "Damaged":
      return `is damaged: ${detailOf(output)}`;
    default:
      if (output.includes("Host key verification failed"))
        return 'has an unknown host key; pass the output of "ssh-keyscan HOST" with --known-hosts';
      return `cannot be used: ${detailOf(output)}`;
  }
}

/** Drops repeated lines and the Go stack trace that restic prints after some errors. */
function detailOf(output: string): string {
  const isNoise = /^\s|^(github\.com\/|main\.|runtime\.|golang\.org\/|Is there a repository|(rest|s3|sftp):|\/\S+$)/;
  const lines = output.split("\n").filter((line) => line !== "" && !isNoise.test(line));
  const distinct = new Set(lines.map((line) => line.replace(/^(Fatal: )+|returned error, retrying after \S+ /g, "")));
  const detail = [...distinct].join("; ").replaceAll(/\/\/[^/@\s]*@/g, "//");
  return detail.length > detailLengthMax ? `…${detail.slice(-detailLengthMax)}` : detail || "restic was killed";
}
