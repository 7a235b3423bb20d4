/** The interface that puts Service rules in force. Implementations: nftables, iptables, userspace. */
import type { IpFamily } from "#lib/base/index.ts";
import type { Frontend } from "./plan.ts";
import type { FrontendChange } from "./rule-table.ts";
import type { TakenPorts } from "./taken-ports.ts";

export interface Dataplane {
  readonly name: "nftables" | "iptables" | "userspace";
  /** All addresses of a dataplane have this family. A cluster with two IP families has two dataplanes. */
  readonly family: IpFamily;
  /** `description` is one sentence for the start-up log: what this dataplane supports, and what it does not. */
  readonly description: string;
  /** Only a dataplane that listens on ports has `takenPorts`. */
  readonly takenPorts?: TakenPorts;
  /**
   * Puts exactly `frontends` in force and removes all other rules of kubun. With the kernel's dataplanes there is no
   * moment without rules.
   */
  replace(frontends: readonly Frontend[]): Promise<void>;
  /** Applies differences to the rules of the last successful call. After a rejection the caller must call `replace`. */
  update(changes: readonly FrontendChange[]): Promise<void>;
  /**
   * Resolves with false when another program has removed or changed the rules. The caller should then call `replace`.
   */
  isIntact(): Promise<boolean>;
  /**
   * Ends without removing rules, which stay in force while the agent restarts. Rules of the userspace dataplane end,
   * too.
   */
  close(): void;
  /** Forgets TCP connections that were led to these endpoints (`address:port`) and have got no answer. */
  forgetAttempts?(endpoints: ReadonlySet<string>): void;
  /** Removes all rules, also those of an earlier run. */
  destroy(): Promise<void>;
}
