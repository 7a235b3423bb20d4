export type { AttachRequest, PeerNode, PodNetwork } from "./types.ts";
