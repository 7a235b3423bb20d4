/** Slots for the values that the agent sends to the kubelet subprocess. */
import { defineComponentSlot } from "../../components/component.ts";
import type { KubeletSetup } from "../protocol.ts";

/** This node's pod CIDRs, one per IP family, separated by a comma. */
export const ownPodCidr = defineComponentSlot<string>("own-pod-cidr");

export const kubeletSetup = defineComponentSlot<KubeletSetup>("kubelet-setup");
