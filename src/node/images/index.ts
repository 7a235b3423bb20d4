export { ClusterImages } from "./cluster-images.ts";
