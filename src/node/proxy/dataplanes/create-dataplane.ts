/** Selects the dataplane that this host supports. */
import { cidrsOf, errorMessage, type IpFamily, type Logger, type World } from "#lib/base/index.ts";
import { isErrno, nft, NftBatch, NftSocket } from "#lib/netlink/index.ts";
import type { Dataplane } from "../dataplane.ts";
import { IptablesDataplane } from "./iptables.ts";
import { NftDataplane } from "./nftables.ts";
import { UserspaceDataplane } from "./userspace.ts";

export type ProxyMode = "auto" | "nftables" | "iptables" | "userspace";

export interface DataplaneOptions {
  readonly world: World;
  /**
   * `auto` tries nftables, iptables and userspace, in that order. An explicit mode fails with a message about what is
   * missing.
   */
  readonly mode: ProxyMode;
  /**
   * The cluster's pod CIDR, such as `10.42.0.0/16`. For dual stack, this and `serviceCidr` are comma-separated lists.
   */
  readonly clusterCidr: string;
  readonly serviceCidr: string;
  /** Name of the nf_tables table. One agent per host owns the dataplane, so only tests override this. */
  readonly table?: string;
  /** Packet mark bit for translated packets. No other software on the host may use it. */
  readonly markBit?: number;
}

/** Creates one dataplane per IP family, all of the same kind. Rejects if the requested mode is unsupported. */
export async function createDataplanes(options: DataplaneOptions): Promise<readonly Dataplane[]> {
  const { world, table = "kubun-services", markBit = 0x4000 } = options;
  const { log } = world;
  const serviceCidrs = cidrsOf(options.serviceCidr);
  const kind = await chooseKind(
    options.mode,
    serviceCidrs.map(({ family }) => family),
    log,
  );
  return serviceCidrs.map((serviceCidr) => {
    const { family } = serviceCidr;
    const clusterCidr = cidrsOf(options.clusterCidr).find((range) => range.family === family)!;
    const layout = { log, table, family, clusterCidr, serviceCidr, markBit };
    if (kind === "nftables") return new NftDataplane({ ...layout, seesSockets: supportsNftSocket(family) });
    return kind === "iptables" ? new IptablesDataplane(layout) : new UserspaceDataplane({ world, family });
  });
}

async function chooseKind(mode: ProxyMode, families: readonly IpFamily[], log: Logger): Promise<Dataplane["name"]> {
  if (mode === "userspace") return mode;
  const first = (reasons: readonly (string | undefined)[]) => reasons.find((each) => each !== undefined);
  const nftUnsupportedReason = mode === "iptables" ? "not requested" : first(families.map(probeNftables));
  if (nftUnsupportedReason === undefined) return "nftables";
  if (mode === "nftables") throw new Error(`cannot use nf_tables for Services: ${nftUnsupportedReason}`);
  const unsupportedReason = first(
    await Promise.all(families.map((family) => IptablesDataplane.unsupportedReason(family))),
  );
  if (unsupportedReason === undefined) return "iptables";
  if (mode === "iptables") throw new Error(`cannot use iptables for Services: ${unsupportedReason}`);
  log.warn(
    `falling back to the userspace Service proxy; nf_tables: ${nftUnsupportedReason}; iptables: ${unsupportedReason}`,
  );
  return "userspace";
}

/** Returns whether rules can match local sockets, which needs the nft_socket module. */
export function supportsNftSocket(family: IpFamily): boolean {
  const table = `kubun-probe-socket-${process.pid}`;
  try {
    using socket = new NftSocket(family);
    const batch = new NftBatch(family)
      .addTable(table)
      .addChain(table, "nat", { type: "nat", hook: "prerouting", priority: -105 });
    batch.addRule(table, "nat", [nft.matchLocalSocket(8), nft.verdict({ type: "accept" })]);
    socket.commit(batch.deleteTable(table));
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns why nf_tables is unusable, or undefined if it works. Probes by creating and deleting a table with every
 * feature that the rules need.
 */
export function probeNftables(family: IpFamily): string | undefined {
  const table = `kubun-probe-${process.pid}`;
  try {
    using nft = new NftSocket(family);
    const batch = new NftBatch(family)
      .addTable(table)
      .addChain(table, "nat", { type: "nat", hook: "output", priority: -105 });
    batch.addSet(table, "map", { key: ["address", "protocol", "port"], data: "verdict" });
    nft.commit(batch.deleteTable(table));
    return undefined;
  } catch (error) {
    if (isErrno(error, "EPERM", "EACCES")) return "it needs root (CAP_NET_ADMIN)";
    if (isErrno(error, "EPROTONOSUPPORT", "EAFNOSUPPORT", "EOPNOTSUPP", "ENOENT")) {
      return `this kernel lacks nf_tables or its NAT chains for ${family} (modules nf_tables, nft_chain_nat)`;
    }
    return errorMessage(error);
  }
}
