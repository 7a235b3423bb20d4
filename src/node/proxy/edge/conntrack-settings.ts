/** Settings of connection tracking without which translated connections break. They stay after `agent reset`. Edge file. */
import type { Logger } from "../../../lib/base/index.ts";
import { readSysctl, writeSysctl } from "../../../lib/netlink/index.ts";

const minimums = {
  // A client may close its direction and wait long for the response. By default, the kernel forgets it after a minute.
  nf_conntrack_tcp_timeout_close_wait: 3_600,
  // A late packet outside of the window would reach the client untranslated, and its answer would reset the connection.
  nf_conntrack_tcp_be_liberal: 1,
} as const;

/** The settings exist once the kernel has loaded connection tracking. Those that cannot be written are logged. */
export function raiseConntrackSettings(log: Logger): void {
  for (const [name, minimum] of Object.entries(minimums)) {
    const path = `net/netfilter/${name}`;
    try {
      if (Number(readSysctl(path)) < minimum) writeSysctl(path, String(minimum));
    } catch (error) {
      log.warn("some connections to Services may break", { error });
    }
  }
}
