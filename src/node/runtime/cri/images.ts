/** The image service of a CRI runtime, which pulls using its own registry configuration. */
import { normalizeImageName, parseReference } from "../images/reference.ts";
import { pullFailureTypeOf } from "../pull-failure.ts";
import type { ImageService, ImageStatus } from "../types.ts";
import { cri, type Image } from "./api.ts";
import { type CriConnection, hasGrpcCode, ignoreNotFound, rethrowAs } from "./connection.ts";

/** containerd 1.6 waits forever for a stalled registry. */
const pullMsMax = 60 * 60_000;

export function createCriImages(connection: CriConnection): ImageService {
  let lastList: readonly ImageStatus[] = [];
  return {
    async status(image) {
      const found = await findImage(connection, image);
      return found && statusOf(found);
    },
    async pull(image, { auth, signal }) {
      const { registry } = parseReference(image);
      // With an address, containerd sends the credentials only to this host, and not to mirrors.
      const serverAddress = `https://${registry === "docker.io" ? "registry-1.docker.io" : registry}`;
      const request = { image: imageSpecOf(image), auth: auth && { ...auth, serverAddress } };
      const pulled = connection.call(cri.pullImage, request, { timeoutMs: pullMsMax, signal });
      const { imageRef } = await pulled.catch((error: unknown) => rethrowAs(pullFailureTypeOf(String(error)))(error));
      return (await findImage(connection, imageRef))?.id ?? imageRef;
    },
    /**
     * Returns the last known list while the runtime is down, so that the node status can still be written and report
     * the problem.
     */
    async list() {
      try {
        lastList = (await connection.call(cri.listImages, {}, { timeoutMs: 10_000 })).images.map(statusOf);
      } catch (error) {
        if (!hasGrpcCode(error, "Unavailable") && !hasGrpcCode(error, "DeadlineExceeded")) throw error;
      }
      return lastList;
    },
    async remove(image) {
      await connection.call(cri.removeImage, { image: imageSpecOf(image) }).catch(ignoreNotFound);
    },
  };
}

/** CRI-O would look for a short name in the registries of its search list, and refuses one that is ambiguous. */
export const imageSpecOf = (image: string): { readonly image: string } => ({
  image: /^(sha256:)?[0-9a-f]{64}$/.test(image) ? image : (normalizeImageName(image) ?? image),
});

export async function findImage(connection: CriConnection, image: string): Promise<Image | undefined> {
  return (await connection.call(cri.imageStatus, { image: imageSpecOf(image) }).catch(ignoreNotFound))?.image;
}

function statusOf({ id, repoTags, repoDigests, size, uid, username, pinned }: Image): ImageStatus {
  // An image with a name but no registry digest was imported, and cannot be pulled again.
  const isImported = repoDigests.length === 0 && repoTags.length > 0;
  const user = uid === undefined ? username : String(uid.value);
  return { id, repoTags, repoDigests, sizeBytes: size, pinned: pinned || isImported, user };
}
