import type { Informer } from "#api/client/index.ts";
import type { Namespace, Node } from "#api/types/core.v1.ts";
import type { KubeletExtension } from "#node/kubelet/index.ts";
import { type ComponentList, defineComponentSlot, type ComponentEnvironment } from "../../components/component.ts";
import type { ComponentRunner } from "../../components/runner.ts";
import type { kubeletAddressResolver } from "./reach-kubelet.ts";

/** What a feature needs to create its `KubeletExtension`. */
export interface KubeletEnvironment extends Pick<ComponentEnvironment, "config" | "paths"> {
  /** The kubelet process's runner, which also runs the features' components. */
  readonly runner: ComponentRunner;
  /** Holds only metadata. */
  readonly namespaces: Informer<Namespace>;
  readonly nodes: () => Iterable<Node>;
  /** Returns the current CAs of the other nodes' kubelets, in PEM. */
  readonly nodeAuthorities: () => string;
  readonly reachNode: ReturnType<typeof kubeletAddressResolver>;
}

/** What features add to the kubelet subprocess. */
export interface KubeletComposition {
  /** These start after the core components. */
  readonly components: ComponentList;
  readonly extensions: readonly ((environment: KubeletEnvironment) => KubeletExtension)[];
}

export const kubeletComposition = defineComponentSlot<KubeletComposition>("kubelet-composition");
