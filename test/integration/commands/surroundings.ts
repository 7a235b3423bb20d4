/** What commands act on, other than API objects. Tests script it, so that no command can change this machine. */
import type { AdminMethods } from "../../../src/app/admin-socket/methods.ts";
import * as app from "#app/index.ts";
import * as release from "#cli/arguments/release.ts";
import * as binaries from "#cluster/upgrade/io.ts";
import * as system from "#lib/base/io.ts";
import * as linux from "#lib/linux/io.ts";

const exportsOf = <Module extends object, Name extends keyof Module>(
  module: Module,
  ...names: Name[]
): { module: Pick<Module, Name>; names: Name[] } => ({ module, names });

export const scriptedExports = [
  exportsOf(app, "startNode", "rejoinIfNeeded", "recordLastFailure", "checkReset", "resetNode"),
  exportsOf(app, "planRestore", "restoreNode", "recoverNode", "acceptLostWrites", "updateServers"),
  exportsOf(app, "issueKubeconfig", "formatUserKubeconfig", "readNodeFile", "resolveConfig"),
  exportsOf(await app.loadInstallModule(), "checkCanInstall", "planInstallation", "install"),
  exportsOf(await app.loadUninstallModule(), "findInstalledNode", "uninstall"),
  exportsOf(await app.loadStopModule(), "stopNode"),
  exportsOf(await app.loadRemovalModule(), "recordRemoval", "isNodeRemoved"),
  exportsOf(await app.loadUserDataModule(), "findUserData", "userDataSizeBytes"),
  exportsOf(await app.loadProbationModule(), "runProbation"),
  exportsOf(linux, "hideArgument", "notifySystemd", "processControl", "resetProcess"),
  exportsOf(system, "runProgram"),
  exportsOf(release, "readRelease"),
  exportsOf(binaries, "inspectBinary", "readBinaryChunk"),
] as const;

export const synchronousExports = new Set(["readNodeFile", "findUserData", "recordRemoval", "checkCanInstall"]);

/** Lookups that would only clutter a transcript. */
export const unrecordedExports = new Set([
  "readNodeFile",
  "resolveConfig",
  "findUserData",
  "userDataSizeBytes",
  "readBinaryChunk",
]);

type Callee = (typeof scriptedExports)[number]["names"][number] | keyof AdminMethods | `${string} /${string}`;

/**
 * Results by function, by admin socket method, or by `METHOD /path`. An Error is thrown, and a function is called with
 * the arguments. A request without a reply goes to the API server.
 */
export type Replies = Partial<Record<Callee, unknown>>;

export function resultOf(reply: unknown, input: readonly unknown[]): unknown {
  if (reply instanceof Error) throw reply;
  return typeof reply === "function" ? reply(...input) : reply;
}

/** Gives one reply to each call, and repeats the last one. */
export const inTurn =
  (...replies: unknown[]) =>
  (...input: unknown[]) =>
    resultOf(replies.length > 1 ? replies.shift() : replies[0], input);

export const refusal = (code: number, reason: string) => () =>
  Response.json(
    { kind: "Status", apiVersion: "v1", status: "Failure", code, reason, message: "refused" },
    { status: code },
  );
