/**
 * TaintNodesByCondition: taints a new node so that it runs no pods until the node controller has seen it become ready.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/nodetaint
 */
import type { Draft } from "#api/index.ts";
import type { Node, Taint } from "#api/types/core.v1.ts";
import { type AdmissionPlugin, forResource } from "../plugin.ts";

const notReady: Taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };

export const taintNodesByCondition: AdmissionPlugin = {
  name: "TaintNodesByCondition",
  operations: ["CREATE"],
  matches: forResource({ group: "", resource: "nodes" }),
  admit({ object }) {
    const spec = ((object as Draft<Node>).spec ??= {});
    const isTainted = spec.taints?.some(({ key, effect }) => key === notReady.key && effect === notReady.effect);
    if (!isTainted) spec.taints = [...(spec.taints ?? []), { ...notReady }];
  },
};
