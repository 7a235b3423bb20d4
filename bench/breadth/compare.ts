/** Pairs kubun's samples with their peers', and sorts them by their distance from the goal. Pure. */
import type { Sample } from "./stage.ts";

export interface BreadthRow extends Omit<Sample, "system"> {
  readonly peer: string | undefined;
  readonly peerSeconds: number | undefined;
  readonly peerCpuSeconds: number | undefined;
  readonly peerMegabytes: number | undefined;
  /** How many times the goal's time kubun takes. Above 1, the goal is missed. */
  readonly gap: number | undefined;
}

/** A client that only kubun has, such as `agent`, is compared with the fastest client of the peers. */
export function compareSamples(samples: readonly Sample[]): readonly BreadthRow[] {
  const rows = samples
    .filter(({ system }) => system === "kubun")
    .map((own) => {
      const { system: _, ...figures } = own;
      const { work, input, client } = own;
      const peers = samples
        .filter((each) => each.system !== "kubun" && each.work === work && each.input === input)
        .toSorted((a, b) => a.seconds - b.seconds);
      const peer = peers.find((each) => each.client === client) ?? peers.at(0);
      return {
        ...figures,
        peer: peer?.system,
        peerSeconds: peer?.seconds,
        peerCpuSeconds: peer?.cpuSeconds,
        peerMegabytes: peer?.megabytes,
        gap: peer && gapOf(own, peer),
      };
    });
  return rows.toSorted((a, b) => (b.gap ?? 0) - (a.gap ?? 0));
}

/** A server must take half of its peer's CPU time, and no more time by the clock. Plain tools do less work. */
function gapOf(own: Sample, peer: Sample): number {
  if (peer.cpuSeconds !== undefined)
    return Math.max(own.seconds / peer.seconds, (2 * own.cpuSeconds!) / peer.cpuSeconds);
  return own.seconds / (peer.system === "restic" ? 1.2 * peer.seconds + 1 : 1.5 * peer.seconds);
}
