/**
 * Monitors the conntrack table. When it is full, the kernel drops new connections, including those to the API server.
 */
import { readSysctl } from "#lib/netlink/index.ts";
import { defineHostComponent, completedOneShot, type ComponentHealthResult } from "../components/component.ts";

/** In a full table, the count hovers just below the limit while the kernel evicts entries. */
const fullShare = 0.9;

export const conntrack = defineHostComponent({
  name: "conntrack",
  runsIn: "agent",
  start: () => completedOneShot,
  health(): ComponentHealthResult {
    // The sysctls are absent until the conntrack module is loaded. A limit of 0 means unlimited.
    const count = Number(readSysctl("net/netfilter/nf_conntrack_count") ?? 0);
    const limit = Number(readSysctl("net/netfilter/nf_conntrack_max") ?? 0);
    if (limit === 0 || count < limit * fullShare) return undefined;
    // Omit the exact count, which would change the Node condition on every check.
    return { code: "ConntrackFull", detail: `over ${fullShare * 100}% of its ${limit} entries are in use` };
  },
});
