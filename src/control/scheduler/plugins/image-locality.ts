import { nodeScoreMax, type Plugin } from "./plugin.ts";

const mebibyte = 1024 * 1024;
/** Total sizes below the minimum score 0, sizes above the maximum score 100. */
const sizeMin = 23 * mebibyte;
const sizeMaxPerContainer = 1000 * mebibyte;

/** Prefers nodes that have the pod's images. Large images count more, and so do images that many nodes have. */
export const imageLocality: Plugin = {
  name: "ImageLocality",
  events: [],
  engine: { score: "computed" },
  score: ({ template: { images } }, { cluster }) => {
    const shares = new Map(images.map((image) => [image, cluster.nodesWithImage(image).size / cluster.nodes.length]));
    if (![...shares.values()].some((each) => each > 0)) return undefined;
    return {
      of: ({ imageSizes }) => {
        const sizes = images.map((image) => Math.floor((imageSizes.get(image) ?? 0) * shares.get(image)!));
        return imageScore(
          sizes.reduce((sum, each) => sum + each, 0),
          images.length,
        );
      },
    };
  },
};

/** `size` is the total size of the images on the node, each weighted by the fraction of nodes that have it. */
export function imageScore(size: number, containers: number): number {
  const sizeMax = sizeMaxPerContainer * containers;
  const clamped = Math.min(sizeMax, Math.max(sizeMin, size));
  return Math.floor((nodeScoreMax * (clamped - sizeMin)) / (sizeMax - sizeMin));
}
