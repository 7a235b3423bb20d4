/**
 * Lets pod traffic pass other firewalls. Docker, ufw and others set the policy of the forward hook to drop, and an
 * accept in one nf_tables table cannot overrule a drop in another. So two accept rules for pod devices go into the
 * firewall's own chain: into DOCKER-USER where it exists (Docker never changes its rules), else at the head of FORWARD.
 */
import { readFileSync } from "node:fs";
import type { IpFamily, Logger } from "#lib/base/index.ts";
import { nft, NftBatch, type NftChain, type NftSocket } from "#lib/netlink/index.ts";

const NF_INET_FORWARD = 2;
/** `iptablesTable` is the table of iptables-nft, which Docker and ufw use, too. */
const iptablesTable = "filter";
const legacyNames = {
  IPv4: { command: "iptables-legacy", tables: "ip_tables_names" },
  IPv6: { command: "ip6tables-legacy", tables: "ip6_tables_names" },
} as const;

export interface ForwardingOptions {
  /** The NftSocket that is passed with these options must have the same family. */
  readonly family: IpFamily;
  readonly devicePrefix: string;
  readonly log: Logger;
}

/** The call is idempotent. Logs a warning when a firewall drops pod traffic and cannot be changed. */
export function allowForwarding(socket: NftSocket, options: ForwardingOptions): void {
  const dropping = socket.chains().filter((chain) => chain.hook === NF_INET_FORWARD && chain.policy === "drop");
  for (const chain of dropping) {
    if (chain.table === iptablesTable) allowInTable(socket, options);
    else warn(options, `nf_tables chain ${chain.table}/${chain.name}`);
  }
  allowInLegacy(options);
}

/** Removes the rules. */
export function disallowForwarding(socket: NftSocket, options: ForwardingOptions): void {
  const batch = new NftBatch(options.family);
  for (const chain of targetChains(socket.chains())) {
    for (const rule of socket.rules(iptablesTable, chain)) {
      if (rule.comment === comment(options)) batch.deleteRule(iptablesTable, chain, rule.handle);
    }
  }
  socket.commit(batch);
  const legacy = legacyChain(options);
  if (legacy === undefined) return;
  for (const rule of legacyRules(options)) {
    while (iptablesLegacy(options, "-D", legacy, ...rule).exitCode === 0);
  }
}

function allowInTable(socket: NftSocket, options: ForwardingOptions): void {
  const [chain] = targetChains(socket.chains());
  if (chain === undefined || socket.rules(iptablesTable, chain).some((rule) => rule.comment === comment(options)))
    return;
  const batch = new NftBatch(options.family);
  for (const key of ["iifname", "oifname"] as const) {
    const expressions = [
      nft.loadMeta(key, 8),
      nft.nameMatches(8, options.devicePrefix, { exact: false }),
      nft.counter(),
      nft.verdict({ type: "accept" }),
    ];
    batch.addRule(iptablesTable, chain, expressions, { first: true, comment: comment(options) });
  }
  socket.commit(batch);
  options.log.info("allowed pod traffic through the host's firewall", { chain, devices: `${options.devicePrefix}*` });
}

/** Returns the chains in order of preference. */
function targetChains(chains: readonly NftChain[]): string[] {
  const names = chains.filter((chain) => chain.table === iptablesTable).map((chain) => chain.name);
  return ["DOCKER-USER", "FORWARD"].filter((name) => names.includes(name));
}

const comment = (options: ForwardingOptions): string => `kubun ${options.devicePrefix}`;

function allowInLegacy(options: ForwardingOptions): void {
  if (!legacyFilterLoaded(options)) return;
  const chain = legacyChain(options);
  if (chain === undefined) {
    warn(options, "an iptables-legacy filter table that cannot be read without the iptables-legacy command");
    return;
  }
  // iptables shows the policy of a chain only in this text.
  if (!iptablesLegacy(options, "-S", "FORWARD").stdout.toString().includes("-P FORWARD DROP")) return;
  for (const rule of legacyRules(options)) {
    if (iptablesLegacy(options, "-C", chain, ...rule).exitCode === 0) continue;
    const { exitCode, stderr } = iptablesLegacy(options, "-I", chain, ...rule);
    if (exitCode !== 0) warn(options, `iptables-legacy chain ${chain} (${stderr.toString().trim()})`);
  }
}

/** Lists the loaded tables. Reading this file does not load any. */
function legacyFilterLoaded({ family }: ForwardingOptions): boolean {
  try {
    return readFileSync(`/proc/thread-self/net/${legacyNames[family].tables}`, "utf8").split("\n").includes("filter");
  } catch {
    // No legacy tables in this kernel.
    return false;
  }
}

function legacyChain(options: ForwardingOptions): "DOCKER-USER" | "FORWARD" | undefined {
  if (!legacyFilterLoaded(options) || Bun.which(legacyNames[options.family].command) === null) return undefined;
  return iptablesLegacy(options, "-S", "DOCKER-USER").exitCode === 0 ? "DOCKER-USER" : "FORWARD";
}

const legacyRules = (options: ForwardingOptions): string[][] =>
  ["-i", "-o"].map((side) => [
    side,
    `${options.devicePrefix}+`,
    "-m",
    "comment",
    "--comment",
    comment(options),
    "-j",
    "ACCEPT",
  ]);

function iptablesLegacy({ family }: ForwardingOptions, ...args: readonly string[]) {
  return Bun.spawnSync([legacyNames[family].command, "-w", "5", ...args], { stdout: "pipe", stderr: "pipe" });
}

function warn(options: ForwardingOptions, what: string): void {
  options.log.warn(
    `${what} drops forwarded packets of ${options.family}: pods cannot reach each other or the outside until it accepts the devices ` +
      `${options.devicePrefix}* in both directions`,
  );
}
