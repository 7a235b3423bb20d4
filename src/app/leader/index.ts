/** The slots that only leader components can depend on. */
export { leaderKey } from "./term.ts";
