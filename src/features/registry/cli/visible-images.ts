import { listLoadedImages } from "#api/client/index.ts";
import { isReason, type LoadedImage } from "#api/index.ts";
import type { Session } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";

/** Lists the images for `namespace`. The default is all namespaces, or the kubeconfig's for a user who is limited to it. */
export async function listVisibleImages(
  io: Io,
  session: Session,
  namespace: string | undefined,
): Promise<{ readonly images: readonly LoadedImage[]; readonly namespace: string | undefined }> {
  try {
    return { images: await listLoadedImages(session.client, namespace), namespace };
  } catch (error) {
    if (namespace !== undefined || !isReason(error, "Forbidden")) throw error;
    io.error(
      `Using the namespace ${session.namespace}, because you may not list all images; choose another with -n.\n`,
    );
    return listVisibleImages(io, session, session.namespace);
  }
}
