/**
 * PodTopologyLabels: copies the node's zone and region labels to a pod when it is bound, so that containers can read
 * them through the downward API. The labels are set on the Binding, and the binding handler copies them to the pod.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/podtopologylabels
 */
import type { Draft } from "#api/index.ts";
import type { Binding, Pod } from "#api/types/core.v1.ts";
import type { AdmissionPlugin, PluginContext } from "../plugin.ts";

const topologyLabels = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"] as const;

export function podTopologyLabels({ get }: PluginContext): AdmissionPlugin {
  return {
    name: "PodTopologyLabels",
    operations: ["CREATE"],
    matches: ({ definition, subresource, object }) =>
      definition.plural === "pods" &&
      definition.group === "" &&
      (subresource === "binding" || (subresource === "" && nodeNameOf(object as Draft<Pod>) !== "")),
    admit({ object, subresource }) {
      const nodeName = subresource === "binding" ? targetOf(object as Binding) : nodeNameOf(object as Draft<Pod>);
      const node = nodeName && get({ group: "", resource: "nodes" }, { namespace: "", name: nodeName });
      if (!node) return;
      for (const label of topologyLabels) {
        const value = node.metadata.labels?.[label];
        if (value !== undefined) (object!.metadata.labels ??= {})[label] = value;
      }
    },
  };
}

const nodeNameOf = ({ spec }: Draft<Pod>): string => spec?.nodeName ?? "";
const targetOf = ({ target }: Binding): string => (target?.kind === "Node" ? (target.name ?? "") : "");
