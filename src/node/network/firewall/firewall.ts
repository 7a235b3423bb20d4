/** The interface that each kind of host firewall implements. */
import { createHash } from "node:crypto";
import type { BlockingFirewall } from "#lib/firewall/index.ts";
import type { IpFamily } from "#lib/base/index.ts";
import type { PortRange, PublishedPorts } from "./input-mirror.ts";
import { type AcceptRule, ruleCommentPrefix, type PodTraffic } from "./plan.ts";

export interface Firewall {
  /** The firewall's name in messages. */
  readonly name: string;
  /**
   * Makes the firewall allow the traffic, and returns whether it changed anything. Does nothing if the host has no such
   * firewall. Rejects with the firewall's own error.
   */
  admit(traffic: PodTraffic): Promise<boolean>;
  /** Undoes everything that `admit` did, even in an earlier process. */
  withdraw(traffic: PodTraffic): Promise<void>;
  /** Returns the parts of this firewall that deny incoming traffic by default. */
  findBlocking(family: IpFamily): Promise<readonly BlockingFirewall[]>;
  /**
   * Applies the rules for incoming traffic to the ports too. If the firewall denies by default, returns the ports that
   * its rules name.
   */
  mirrorInput(published: PublishedPorts): Promise<readonly PortRange[] | undefined>;
}

/** Returns the comment for the jump to kubun's chain. The comment contains a hash of that chain's rules. */
export function jumpRuleCommentOf({ devicePrefix }: PodTraffic, admissions: readonly AcceptRule[]): string {
  const text = JSON.stringify(admissions, (_, value: unknown) => (typeof value === "bigint" ? `${value}` : value));
  return `${ruleCommentPrefix(devicePrefix)} ${createHash("sha256").update(text).digest("hex").slice(0, 8)}`;
}

export const selectByFamily = <T>(family: IpFamily, ipv4: T, ipv6: T): T => (family === "IPv4" ? ipv4 : ipv6);
