/** Diagnoses why the local agent is down. */
import { accessSync, closeSync, constants, existsSync, openSync, statfsSync } from "node:fs";
import { dataPaths, explainMissingNode, readLastFailure } from "#app/index.ts";
import { errorMessage } from "#lib/base/index.ts";

/** @param unanswered why the admin socket did not respond, used as the detail if no better cause is found */
export function explainAgentFailure(
  dataDirectory: string,
  unanswered: string,
): { readonly detail: string; readonly since: string | undefined } {
  const failure = readLastFailure(dataPaths(dataDirectory));
  // An unwritable disk also prevents the agent from recording its failure.
  const diskFault = explainMissingNode(dataDirectory) ?? findDiskFault(dataDirectory);
  const causes = [diskFault, failure && `Its last run failed: ${failure.message}`].filter(Boolean);
  return { detail: causes.join(" ") || unanswered, since: failure?.time };
}

function findDiskFault(dataDirectory: string): string | undefined {
  try {
    accessSync(dataDirectory, constants.W_OK);
    // A file system that an error has shut down may still be mounted as writable.
    const { node } = dataPaths(dataDirectory);
    if (existsSync(node)) closeSync(openSync(node, constants.O_WRONLY));
    return statfsSync(dataDirectory).bavail === 0 ? `The disk of ${dataDirectory} is full.` : undefined;
  } catch (error) {
    return `The data directory cannot be written: ${errorMessage(error)}.`;
  }
}
