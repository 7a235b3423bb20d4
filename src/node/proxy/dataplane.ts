/** Applies Service rules. Implemented by the nftables, iptables and userspace dataplanes. */
import type { IpFamily } from "#lib/base/index.ts";
import type { ConntrackEntry } from "#lib/netlink/index.ts";
import type { Frontend } from "./plan.ts";
import type { FrontendChange } from "./rule-table.ts";
import type { PortConflicts } from "./port-conflicts.ts";

export interface Dataplane {
  readonly name: "nftables" | "iptables" | "userspace";
  /** A dataplane serves one IP family, so a dual-stack cluster has two. */
  readonly family: IpFamily;
  /** One sentence for the startup log, about what this dataplane does and does not support. */
  readonly description: string;
  /** Only set by a dataplane that listens on ports. */
  readonly takenPorts?: PortConflicts;
  /**
   * Replaces all of kubun's rules with the rules for `frontends`. With a kernel dataplane, there is no moment without
   * rules.
   */
  replace(frontends: readonly Frontend[]): Promise<void>;
  /** Applies differences to the rules of the last successful call. After a rejection the caller must call `replace`. */
  update(changes: readonly FrontendChange[]): Promise<void>;
  /** Returns false if other software has removed or changed the rules. The caller should then call `replace`. */
  isIntact(): Promise<boolean>;
  /**
   * Releases resources, but leaves kernel rules in place so that they work while the agent restarts. The userspace
   * dataplane stops forwarding.
   */
  close(): void;
  /** Deletes the conntrack entries of unanswered TCP connections to these endpoints (`address:port`, 0 for any port). */
  forgetAttempts?(endpoints: ReadonlySet<string>): void;
  /** Resets the clients of the forwarded TCP connections that `select` matches, and returns how many. */
  resetConnections?(select: (connection: ConntrackEntry) => boolean): number;
  /** Removes all rules, including those of a previous run. */
  destroy(): Promise<void>;
}
