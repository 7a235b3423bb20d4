/**
 * Gang preemption, in the simplest form of KEP-5710. Places the members one at a time, each with the least harmful
 * preemption, in a cluster from which the earlier members' victims have been removed. If enough members get a node,
 * those preemptions are the result. Otherwise no pod is preempted. The cluster state is restored afterward. Pure.
 */
import type { SchedulingDecision } from "../decision/decision.ts";
import { preemptionOf, type Preemption } from "../preemption/preemption.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { PodInfo } from "../state/pod-template.ts";

/** Returns preemptions by member UID, or undefined if preemption does not help or is not needed. */
export function preemptForGang(
  {
    members,
    needed,
  }: {
    /** Unscheduled members, in the order to try them. */
    readonly members: readonly PodInfo[];
    /** How many of them must get a node. */
    readonly needed: number;
  },
  context: {
    readonly cluster: ClusterState;
    readonly decide: (member: PodInfo) => SchedulingDecision | undefined;
    /** Places the member with its volumes and devices; returns a function that undoes it. */
    readonly reserve: (member: PodInfo, nodeName: string) => () => void;
    /** Returns the victim and any pods that must be evicted with it. */
    readonly disruptedWith: (victim: PodInfo) => readonly PodInfo[];
  },
): ReadonlyMap<string, Preemption> | undefined {
  const { cluster, decide, reserve, disruptedWith } = context;
  const found = new Map<string, Preemption>();
  const undo: (() => void)[] = [];

  function remove(victims: readonly PodInfo[]): readonly PodInfo[] {
    const all = new Map(victims.flatMap(disruptedWith).map((each) => [each.uid, each]));
    return [...all.values()].filter((each) => {
      const node = cluster.nodeOf(each.uid);
      if (!node) return false;
      const isAssumed = cluster.isAssumed(each.uid);
      undo.push(() => (isAssumed ? cluster.assume(each, node.name) : cluster.putPod(each.pod)));
      cluster.deletePod(each.uid);
      return true;
    });
  }

  try {
    for (const member of members) {
      const nominated = cluster.nominatedNode(member.uid);
      const decision = decide(member);
      if (!decision || decision.type === "gated") continue;
      const preemption = decision.type === "bind" ? undefined : decision.preemption;
      const nodeName = decision.type === "bind" ? decision.nodeName : preemption?.nodeName;
      if (nodeName === undefined) continue;
      const victims = remove(preemption?.victims ?? []);
      found.set(member.uid, preemptionOf(nodeName, victims, preemption?.harm[0] ?? 0));
      const unreserve = reserve(member, nodeName);
      undo.push(() => {
        unreserve();
        if (nominated) cluster.nominate(member, nominated.name);
      });
    }
  } finally {
    for (const step of undo.reverse()) step();
  }
  const hasVictims = [...found.values()].some((each) => each.victims.length > 0);
  return found.size >= needed && hasVictims ? found : undefined;
}
