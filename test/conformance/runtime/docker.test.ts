/** Runs with `scripts/with-docker.sh`, or against the daemon that DOCKER_HOST names. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { createDockerRuntime, destroyDockerRuntime } from "#node/runtime/io.ts";
import { runtimeContract } from "./contract.ts";
import { createLoopbackNetwork, testImage } from "./embedded-harness.ts";
import { containersSkipReason, createBusyboxRoot } from "./packages.ts";
import { checkPinnedMounts } from "./pinned-mounts.ts";
import { testDirectory } from "../../support/test-directory.ts";

const skipReason =
  containersSkipReason() || (!process.env.DOCKER_HOST && "there is no DOCKER_HOST; npm test -- FILE starts a daemon");

runtimeContract("docker", { processes: true, skipReason, moreChecks: checkPinnedMounts }, async () => {
  const directory = testDirectory("/var/tmp");
  const root = createBusyboxRoot(directory);
  const Docker = (await import("dockerode")).default;
  const api = new Docker();
  const [repo, tag] = testImage.split(":");
  const progress = await api.importImage(root, { repo, tag } as never);
  await new Promise<void>((done, fail) =>
    api.modem.followProgress(progress as unknown as NodeJS.ReadableStream, (error) => (error ? fail(error) : done())),
  );
  const state = join(directory, "state");
  mkdirSync(join(directory, "logs"));
  const create = () =>
    createDockerRuntime({
      world: createSystemWorld({ level: "error" }),
      directory: state,
      network: createLoopbackNetwork(),
    });
  const runtime = create();
  await runtime.start();
  return {
    runtime,
    image: testImage,
    directory,
    async restart() {
      const again = create();
      await again.start();
      return again;
    },
    async dispose() {
      await runtime.close();
      await destroyDockerRuntime(state);
    },
  };
});
