/** The results and probes that machine checks are made of. */
export {
  type Check,
  type CheckOutcome,
  type CheckResult,
  checkResultOf,
  checkPassed,
  outcomesOrPassed,
  runChecks,
  checkSkipped,
} from "./check-result.ts";
export { findFirewallCommand } from "./firewall.ts";
export { tryConnect } from "./try-connect.ts";
export { findUnrepairableFiles } from "../scrub/small-files.ts";
