/** The flags and actions of `agent up` and `agent install`, for commands that also start a node. */
export { nodeFlags, nodeSettingsOf } from "../../program/node-flags.ts";
export { installNode } from "./install.ts";
export { up } from "./up.ts";
