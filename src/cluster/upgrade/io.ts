/** The parts of an upgrade that use a node's disk or run a binary. */
export {
  architectureOfFile,
  copyBinary,
  inspectBinary,
  binaryChunkBytes,
  readBinaryChunk,
  sha256OfFile,
} from "./binaries.ts";
export { BinaryStore } from "./binary-store.ts";
export { UpgradeAgent, type ProbationResult } from "./upgrade-agent.ts";
export { hasUpgradeState, readUpgradeState, withUpgradeProblem, writeUpgradeState } from "./state.ts";
