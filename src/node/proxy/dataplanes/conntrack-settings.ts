/** Settings of connection tracking without which translated connections break, and their former values. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "#lib/base/index.ts";
import { readSysctl, writeSysctl } from "#lib/netlink/index.ts";

const minimums = {
  // A client may close its direction and wait long for the response. By default, the kernel forgets it after a minute.
  nf_conntrack_tcp_timeout_close_wait: 3_600,
  // A late packet outside of the window would reach the client untranslated, and its answer would reset the connection.
  nf_conntrack_tcp_be_liberal: 1,
} as const;

/** `mark` is a file with the value that the setting had. */
const settingsOf = (directory: string) =>
  Object.entries(minimums).map(([name, minimum]) => ({
    setting: `net/netfilter/${name}`,
    minimum,
    mark: join(directory, `${name}.before`),
  }));

/**
 * The settings exist once the kernel has loaded connection tracking. Records in `directory` what it changes. Failures are
 * logged.
 */
export function raiseConntrackSettings(directory: string, log: Logger): void {
  for (const { setting, minimum, mark } of settingsOf(directory)) {
    try {
      const before = readSysctl(setting);
      if (before === undefined || Number(before) >= minimum) continue;
      // A full disk must not keep the setting low, so the record comes second.
      writeSysctl(setting, String(minimum));
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      writeFileSync(mark, before);
    } catch (error) {
      log.warn("a setting of connection tracking was not raised, or its former value not recorded", { setting, error });
    }
  }
}

/** Undoes what `raiseConntrackSettings` has changed. A value that another program has set since then stays. */
export function restoreConntrackSettings(directory: string): void {
  for (const { setting, minimum, mark } of settingsOf(directory)) {
    const before = existsSync(mark) ? readFileSync(mark, "utf8") : "";
    if (before !== "" && Number(readSysctl(setting)) === minimum) writeSysctl(setting, before);
  }
}
