/** What both sides of the admin socket agree on. */
import { join } from "node:path";
import { formats } from "#lib/base/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";

export const adminRequestFormat = new PackedFormat<unknown>("request to the agent", formats.controlSocket.writes);
export const adminAnswerFormat = new PackedFormat<unknown>("answer of the agent", formats.controlSocket.writes);
export const socketPath = (dataDirectory: string): string => join(dataDirectory, "agent.sock");
