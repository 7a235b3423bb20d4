/** What `agent up` and `agent upgrade` need of this folder. */
export { architectureOfFile, examineProgram, pieceBytes, readPiece, sha256OfFile } from "./binaries.ts";
export { isUnderWay } from "./records.ts";
export { runTrial, withoutToken } from "./trial.ts";
