/** Checks the kernel and the data directory's file system by running a real container in a subprocess. */
import { join } from "node:path";
import type { CheckOutcome } from "#app/checks/index.ts";
import { agentCommand, dataPaths, type NodeConfig } from "#app/config/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { nearestExistingPath, runProgram } from "#lib/base/io.ts";
import { inNewNetworkNamespace } from "#lib/linux/io.ts";
import { removeTestContainer, type TestContainerRequest } from "./request.ts";

/** The test takes about a second, and over a minute in an emulator. */
const testMsMax = 180_000;

/** Needs root. A test that does not finish is a failure, and is never skipped. */
export async function checkTestContainer(config: NodeConfig): Promise<CheckOutcome> {
  const parent = nearestExistingPath(dataPaths(config.dataDirectory).runtime);
  const hasClusterIps = !config.disabled.has("proxy") && config.proxyMode !== "userspace";
  const request: TestContainerRequest = {
    directory: join(parent, `.kubun-check-${crypto.randomUUID()}`),
    podCidr: config.podNetwork === "cni" ? undefined : config.podCidr,
    proxy: hasClusterIps
      ? { mode: config.proxyMode, clusterCidr: config.podCidr, serviceCidr: config.serviceCidr }
      : undefined,
  };
  try {
    // A detached process receives no Ctrl-C, so it still cleans up.
    const options = { input: JSON.stringify(request), timeoutMs: testMsMax, isDetached: true };
    const { stdout } = await inNewNetworkNamespace(() => runProgram([...agentCommand(), "test-container"], options));
    return JSON.parse(stdout) as CheckOutcome;
  } catch (error) {
    const cleanup = await removeTestContainer(request.directory).catch(() => `; ${request.directory} remains`);
    return { code: "TestContainerFailed", detail: `the test did not finish: ${errorMessage(error)}${cleanup ?? ""}` };
  }
}
