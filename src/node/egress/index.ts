export { type EgressGuardOptions, EgressGuard, serviceDenialReason } from "./guard.ts";
