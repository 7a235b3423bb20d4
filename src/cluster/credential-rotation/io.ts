/** The entry of the kubelet process, which must not load the store. */
export { isKubeletClientQuarantined } from "./kubelet-quarantine.ts";
