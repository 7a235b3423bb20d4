export { type ClusterFacts, EgressGuard, missingConsent } from "./guard.ts";
