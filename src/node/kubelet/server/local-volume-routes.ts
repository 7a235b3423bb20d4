/** Routes through which controllers copy, move and delete local volumes. */
import { kubeletRoutes } from "#api/kubelet/index.ts";
import { localStorageKinds } from "../storage/local-directories.ts";
import type { LocalVolumes } from "../storage/local-volumes.ts";
import { type Caller, nodeNameOf } from "./access/kubelet-auth.ts";
import { RequestError } from "./request-error.ts";
import type { KubeletRouter } from "./router.ts";

/** Legitimate transfer requests stay well below this size. */
const requestBytesMax = 2 * 1024 * 1024;

export function serveLocalVolumes(router: KubeletRouter, volumes: LocalVolumes): void {
  for (const kind of localStorageKinds) {
    router.serve(kubeletRoutes.copyDirectory(kind), ({ name, sizeBytes, used, ...from }) => {
      const mayBeMissing = from.kind === "localVolumes" && used !== "true";
      return volumes.copy(kind, name, { from, sizeBytes, mayBeMissing });
    });
    router.serve(kubeletRoutes.removeDirectory(kind), async ({ name, ifNeverMounted, ifDeleted }) => {
      await volumes.remove(kind, name, { ifNeverMounted: ifNeverMounted === "true", ifDeleted: ifDeleted === "true" });
      return true;
    });
  }
  router.serve(kubeletRoutes.labelVolume, ({ name, ...fields }) => volumes.label(name, fields).then(() => true));
  router.serve(kubeletRoutes.receiveVolume, ({ name, sizeBytes, pass, node, ...source }) =>
    volumes.transfers.receive(name, { from: { nodeName: node, ...source }, sizeBytes, pass }),
  );
  router.serve(kubeletRoutes.allowVolumeReader, async ({ name, node }) => {
    await volumes.check(name);
    return volumes.transfers.allowReader(name, node);
  });
}

/** Any node may call, but only the volume's destination node is served. API servers can read everything anyway. */
export async function sendVolumeContent(volumes: LocalVolumes, directory: string, request: Request, { peer }: Caller) {
  const nodeName = nodeNameOf(peer);
  if (peer?.type !== "apiServer" && (nodeName === undefined || !volumes.transfers.mayRead(directory, nodeName))) {
    throw new RequestError(403, "Forbidden: the volume is not being moved to this client");
  }
  if (!(Number(request.headers.get("Content-Length")) <= requestBytesMax))
    throw new RequestError(400, "the request is too long");
  return new Response(volumes.transfers.send(directory, await request.bytes(), request.signal));
}
