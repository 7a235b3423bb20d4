/** The registry on the API port, which receives images from `docker push` and `agent image load`. */
import { existsSync } from "node:fs";
import { kubeletProcess, remoteImageCommands, subprocesses } from "#app/common/index.ts";
import { defineHostComponent, startedComponent, whileRunning } from "#app/components/index.ts";
import { architecture } from "#app/config/index.ts";
import { diskReservesOf } from "#app/config/io.ts";
import type { MountedApi } from "#apiserver/index.ts";
import { registryApi } from "../apiserver/index.ts";
import type { Registry } from "../server/entry.ts";

export const imageRegistry = defineHostComponent({
  name: "image-registry",
  runsIn: "agent",
  needs: { subprocesses, kubelet: whileRunning(kubeletProcess) },
  async start({ world, config, paths, subprocesses, kubelet }) {
    const images = remoteImageCommands(config, kubelet, subprocesses);
    let registry: Registry | undefined;
    // Most servers never receive a push, so the registry code is loaded lazily.
    const open = async (): Promise<Registry | undefined> => {
      const { Registry } = await import("../server/entry.ts");
      const { nodeName } = config;
      const disk = { directory: paths.registry, diskReserves: diskReservesOf(config, paths) };
      return images && (registry ??= new Registry({ world, images, nodeName, architecture, ...disk }));
    };
    // An earlier process may have left uploads behind.
    if (existsSync(paths.registry)) await open();
    const handle: MountedApi["serve"] = async (request, { sendAsCaller, sendAsDelegate }) =>
      (await open())?.handle(request, sendAsCaller, sendAsDelegate) ?? withoutImages();
    const problems = () => registry?.problems() ?? [];
    return startedComponent({ ...registryApi(handle), problems }, () => registry?.stop());
  },
  health: ({ problems }) => problems(),
});

function withoutImages(): Response {
  const message =
    "only a server with the embedded runtime accepts images; use an external registry, or your container runtime's tools";
  return Response.json(
    { errors: [{ code: "UNSUPPORTED", message }], kind: "Status", code: 501, message },
    { status: 501 },
  );
}
