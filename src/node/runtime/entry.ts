/** Entry points of hidden commands. Imports are lazy, so that the shim stays small. */

/** Runs `agent shim <directory> <run directory>`. */
export async function runShim(argv: readonly string[]): Promise<void> {
  const { runShim: run } = await import("./embedded/shim/shim.ts");
  await run(argv);
}

/**
 * Runs `agent init`. `unpack` extracts an image layer, `cni` is kubun's CNI plugin, and `node up …` runs
 * `agent up …` as the first process of a container.
 */
export async function runInit(argv: readonly string[]): Promise<void> {
  const [what, ...rest] = argv;
  switch (what) {
    case "unpack": {
      const { runUnpack } = await import("./images/unpack.ts");
      return runUnpack(rest);
    }
    case "checksum": {
      const { runChecksum } = await import("./images/unpack.ts");
      return runChecksum(rest);
    }
    case "cni": {
      const { runCniPlugin } = await import("#node/network/cni/entry.ts");
      return runCniPlugin();
    }
    case "node": {
      const { execAgentInContainer } = await import("./embedded/agent/in-container.ts");
      return execAgentInContainer(rest);
    }
    default:
      throw new Error(`init: unknown command ${JSON.stringify(what)}`);
  }
}
