/** The image service of the Docker runtime. */
import type Docker from "dockerode";
import { pullFailureTypeOf } from "../pull-failure.ts";
import { type ImageService, type ImageStatus, RuntimeError } from "../types.ts";
import { awaitProgress, dockerErrorMessage, statusCodeOf } from "./daemon.ts";

/** All images are pinned, because other users of the daemon may need any of them. */
const pinned = { pinned: true } as const;

export function createDockerImages(docker: () => Promise<Docker>): ImageService {
  async function status(reference: string): Promise<ImageStatus | undefined> {
    try {
      const info = await (await docker()).getImage(reference).inspect();
      return {
        id: info.Id,
        repoTags: info.RepoTags ?? [],
        repoDigests: info.RepoDigests ?? [],
        sizeBytes: info.Size,
        ...pinned,
        user: info.Config?.User ?? "",
      };
    } catch (error) {
      if (statusCodeOf(error) === 404) return undefined;
      throw error;
    }
  }

  return {
    status,
    async pull(reference, { auth, signal }) {
      const api = await docker();
      let progress: NodeJS.ReadableStream;
      try {
        progress = await api.pull(withTag(reference), auth ? { authconfig: { ...auth, serveraddress: "" } } : {});
      } catch (error) {
        const message = dockerErrorMessage(error);
        // The daemon has no dedicated error code for an invalid reference.
        const isInvalid = statusCodeOf(error) === 400 && /invalid reference/.test(message);
        throw new RuntimeError(isInvalid ? "InvalidImageName" : pullFailureTypeOf(message), message, error);
      }
      const abort = () => (progress as unknown as { destroy(): void }).destroy();
      signal?.addEventListener("abort", abort, { once: true });
      try {
        await awaitProgress(api, progress);
      } catch (error) {
        throw new RuntimeError(pullFailureTypeOf(dockerErrorMessage(error)), dockerErrorMessage(error), error);
      } finally {
        signal?.removeEventListener("abort", abort);
      }
      const pulled = await status(reference);
      if (!pulled) throw new RuntimeError("ImageNotFound", `image ${reference} is missing after it was pulled`);
      return pulled.id;
    },
    async list() {
      const images = await (await docker()).listImages();
      return images.map(({ Id, RepoTags, RepoDigests, Size }) => ({
        id: Id,
        repoTags: (RepoTags ?? []).filter((tag) => tag !== "<none>:<none>"),
        repoDigests: (RepoDigests ?? []).filter((digest) => digest !== "<none>@<none>"),
        sizeBytes: Size,
        ...pinned,
        user: "",
      }));
    },
    async remove(reference) {
      try {
        await (await docker()).getImage(reference).remove({ force: false });
      } catch (error) {
        if (statusCodeOf(error) !== 404) throw error;
      }
    },
  };
}

/** Without a tag, Docker would pull every tag there is. */
const withTag = (reference: string): string => (/(@|:[^/]*$)/.test(reference) ? reference : `${reference}:latest`);
