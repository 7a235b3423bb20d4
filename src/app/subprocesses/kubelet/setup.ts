/** The agent sends these values to the subprocess of the kubelet. */
import { defineSlot } from "../../components/component.ts";
import type { KubeletSetup } from "../protocol.ts";

/** The pods of this node get their addresses from these ranges, one for each IP family, joined by a comma. */
export const ownPodCidr = defineSlot<string>("the range of pod addresses");

export const kubeletSetup = defineSlot<KubeletSetup>("the setup of the kubelet");
