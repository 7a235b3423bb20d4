/**
 * Renders the Service rules of one IP family as input for iptables-restore or ip6tables-restore. There is one chain per
 * frontend and client class (internal or external), reached from KUBUN-SERVICES and KUBUN-NODEPORTS. A single restore
 * replaces all of kubun's chains.
 */
import { type Cidr, formatCidr, hostCidr, type IpFamily, joinHostPort } from "#lib/base/index.ts";
import { fnv1a32 } from "#api/index.ts";
import { endpointsOfFrontend, type Backend, type Frontend, type FrontendTarget } from "../plan.ts";

export interface IptablesLayout {
  readonly family: IpFamily;
  readonly clusterCidr: Cidr;
  readonly serviceCidr: Cidr;
  readonly markBit: number;
}

/** The jumps from built-in chains to kubun's chains. They are added once. */
export const iptablesHooks = {
  nat: [
    ["PREROUTING", "KUBUN-SERVICES"],
    ["OUTPUT", "KUBUN-SERVICES"],
    ["POSTROUTING", "KUBUN-POSTROUTING"],
  ],
  filter: [
    ["INPUT", "KUBUN-REFUSE"],
    ["FORWARD", "KUBUN-REFUSE"],
    ["OUTPUT", "KUBUN-REFUSE"],
  ],
  mangle: [["PREROUTING", "KUBUN-GUARD"]],
} as const;
export type IptablesTable = keyof typeof iptablesHooks;

export const chainPrefix = "KUBUN-";
/**
 * See `nft-layout.ts` for `guard`. `nodePorts` excludes ::1 because the kernel does not route packets from ::1 to
 * another interface, so a connection would hang instead of being refused.
 */
const dialects = {
  IPv4: {
    unreachable: "icmp-port-unreachable",
    loopback: "127.0.0.0/8",
    guard: ["-A KUBUN-GUARD ! -i lo -d 127.0.0.0/8 -j DROP"],
    nodePorts: "",
  },
  IPv6: { unreachable: "icmp6-port-unreachable", loopback: "::1/128", guard: [], nodePorts: " ! -d ::1/128" },
} as const;
const tables = ["mangle", "filter", "nat"] as const;

/** `leftOver` lists kubun's existing chains by table. Chains that are no longer needed are deleted. */
export function iptablesRestoreInput(
  frontends: readonly Frontend[],
  layout: IptablesLayout,
  leftOver: Readonly<Partial<Record<IptablesTable, readonly string[]>>> = {},
): string {
  const wanted: Record<IptablesTable, TableText> = {
    mangle: guardTable(frontends, layout),
    filter: filterTable(frontends, layout),
    nat: natTable(frontends, layout),
  };
  return tables
    .map((table) => {
      const { chains, rules } = wanted[table];
      const gone = (leftOver[table] ?? []).filter((chain) => !chains.includes(chain));
      // Declaring a chain flushes it. Deletions come last, because a referenced chain cannot be deleted.
      const declared = [...chains, ...gone].map((chain) => `:${chain} - [0:0]`);
      return [`*${table}`, ...declared, ...rules, ...gone.map((chain) => `-X ${chain}`), "COMMIT", ""].join("\n");
    })
    .join("");
}

interface TableText {
  readonly chains: readonly string[];
  readonly rules: readonly string[];
}

function guardTable(frontends: readonly Frontend[], { family }: IptablesLayout): TableText {
  const restricted = frontends.filter(({ sourceRanges }) => sourceRanges !== undefined);
  return {
    chains: ["KUBUN-GUARD", ...restricted.map((frontend) => chainOf(frontend, "S"))],
    rules: [
      ...dialects[family].guard,
      ...restricted.flatMap((frontend) => {
        const chain = chainOf(frontend, "S");
        return [
          `-A KUBUN-GUARD -m conntrack --ctstate NEW ${match(frontend, family)} -j ${chain}`,
          ...frontend.sourceRanges!.map((range) => `-A ${chain} -s ${range} -j RETURN`),
          `-A ${chain} -j DROP`,
        ];
      }),
    ],
  };
}

function filterTable(frontends: readonly Frontend[], layout: IptablesLayout): TableText {
  const chain = "KUBUN-REFUSE";
  const { unreachable } = dialects[layout.family];
  const cluster = formatCidr(layout.clusterCidr);
  const rules = [`-A ${chain} -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN`];
  for (const frontend of frontends) {
    const outside = frontend.internalTarget === undefined ? "" : ` ! -s ${cluster}`;
    const local = frontend.internalTarget === undefined ? "" : " -m addrtype ! --src-type LOCAL";
    const { target } = frontend;
    if (target.type === "endpoints") continue;
    const action =
      target.type === "drop"
        ? "DROP"
        : `REJECT --reject-with ${frontend.protocol === "TCP" ? "tcp-reset" : unreachable}`;
    const start = `-A ${chain}${outside}${local} ${match(frontend, layout.family)}`;
    if (frontend.protocol === "ALL" && target.type === "reject")
      rules.push(`${start} -p tcp -j REJECT --reject-with tcp-reset`);
    rules.push(`${start} -j ${action}`);
  }
  const stray = `-m addrtype ! --dst-type LOCAL -d ${formatCidr(layout.serviceCidr)}`;
  rules.push(`-A ${chain} -p tcp -m conntrack --ctstate NEW ${stray} -j REJECT --reject-with tcp-reset`);
  rules.push(`-A ${chain} -m conntrack --ctstate NEW ${stray} -j REJECT --reject-with ${unreachable}`);
  return { chains: [chain], rules };
}

function natTable(frontends: readonly Frontend[], layout: IptablesLayout): TableText {
  const chains = ["KUBUN-SERVICES", "KUBUN-NODEPORTS", "KUBUN-POSTROUTING"];
  const mark = `0x${layout.markBit.toString(16)}/0x${layout.markBit.toString(16)}`;
  const cluster = formatCidr(layout.clusterCidr);
  const { loopback, nodePorts } = dialects[layout.family];
  const dispatch: string[] = [];
  const rules: string[] = [];
  const local = new Set<string>();
  // The first match wins, so the frontends for all ports come last.
  for (const frontend of frontends.toSorted((a, b) => Number(a.protocol === "ALL") - Number(b.protocol === "ALL"))) {
    for (const backend of endpointsOfFrontend(frontend)) if (backend.local) local.add(backend.address);
    const from = frontend.address === "" ? "KUBUN-NODEPORTS" : "KUBUN-SERVICES";
    if (frontend.internalTarget?.type === "endpoints") {
      const chain = chainOf(frontend, "I");
      chains.push(chain);
      rules.push(...endpointRules(chain, frontend, frontend.internalTarget, mark));
      dispatch.push(`-A ${from} -s ${cluster} ${match(frontend, layout.family)} -j ${chain}`);
      dispatch.push(`-A ${from} -m addrtype --src-type LOCAL ${match(frontend, layout.family)} -j ${chain}`);
    }
    if (frontend.target.type === "endpoints") {
      const chain = chainOf(frontend, "E");
      chains.push(chain);
      rules.push(...endpointRules(chain, frontend, frontend.target, mark));
      dispatch.push(`-A ${from} ${match(frontend, layout.family)} -j ${chain}`);
    }
  }
  dispatch.push(`-A KUBUN-SERVICES${nodePorts} -m addrtype --dst-type LOCAL -j KUBUN-NODEPORTS`);
  const postrouting = [
    `-A KUBUN-POSTROUTING -m mark ! --mark ${mark} -j RETURN`,
    `-A KUBUN-POSTROUTING -s ${loopback} -j MASQUERADE`,
    ...[...local].map(
      (address) => `-A KUBUN-POSTROUTING -s ${hostCidr(address)} -d ${hostCidr(address)} -j MASQUERADE`,
    ),
    ...[...local].map((address) => `-A KUBUN-POSTROUTING -d ${hostCidr(address)} -j RETURN`),
    `-A KUBUN-POSTROUTING -s ${cluster} -j RETURN`,
    "-A KUBUN-POSTROUTING -m addrtype --src-type LOCAL -j RETURN",
    "-A KUBUN-POSTROUTING -j MASQUERADE",
  ];
  return { chains, rules: [...dispatch, ...rules, ...postrouting] };
}

function endpointRules(chain: string, frontend: Frontend, target: FrontendTarget, mark: string): string[] {
  if (target.type !== "endpoints") return [];
  const protocol = frontend.protocol.toLowerCase();
  const { endpoints } = target;
  const rules = [`-A ${chain} -j MARK --set-xmark ${mark}`];
  const dnat = (backend: Backend): string =>
    frontend.protocol === "ALL"
      ? `-j DNAT --to-destination ${backend.address}`
      : `-p ${protocol} -j DNAT --to-destination ${joinHostPort(backend.address, backend.port)}`;
  const list = (backend: Backend): string => `${chain}-${hash(`${backend.address}:${backend.port}`)}`;
  if (frontend.affinitySeconds > 0) {
    for (const backend of endpoints) {
      const recent = `-m recent --name ${list(backend)} --rcheck --seconds ${frontend.affinitySeconds} --reap --rsource`;
      rules.push(`-A ${chain} ${recent} -m recent --name ${list(backend)} --set --rsource ${dnat(backend)}`);
    }
  }
  endpoints.forEach((backend, index) => {
    const left = endpoints.length - index;
    const chance = left > 1 ? `-m statistic --mode random --probability ${(1 / left).toFixed(10)} ` : "";
    const remember = frontend.affinitySeconds > 0 ? `-m recent --name ${list(backend)} --set --rsource ` : "";
    rules.push(`-A ${chain} ${chance}${remember}${dnat(backend)}`);
  });
  return rules;
}

function match(frontend: Frontend, family: IpFamily): string {
  const protocol = frontend.protocol.toLowerCase();
  const address = frontend.address === "" ? "-m addrtype --dst-type LOCAL" : `-d ${hostCidr(frontend.address)}`;
  if (frontend.protocol === "ALL") return address;
  const scope = frontend.skipsLoopback ? `! -d ${dialects[family].loopback} ` : "";
  return `${scope}${address} -p ${protocol} -m ${protocol} --dport ${frontend.port}`;
}

/** The name has at most 28 characters, the limit of iptables. A frontend has the same name on every node. */
function chainOf(frontend: Frontend, audience: "I" | "E" | "S"): string {
  return `${chainPrefix}${audience}-${hash(frontend.key)}${hash(`${frontend.key}+`)}`;
}

function hash(text: string): string {
  return fnv1a32(text).toString(16).padStart(8, "0").toUpperCase();
}
