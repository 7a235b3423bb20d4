/** Image names and sources, independent of any runtime. */
export { applyDockerfileChanges, type RunConfig } from "./changes.ts";
export { type RegistryCredentials, type HostTls, type Mirror, parseEndpoint, type Registries } from "./registries.ts";
export { digestOf } from "./digest.ts";
export { download } from "./download.ts";
export type {
  BlobSource,
  DamagedImage,
  ImageDamage,
  ImageToSave,
  ImageVerification,
  ImportOptions,
  LoadOptions,
  OnImageSkipped,
  LocalImage,
  LocalImageService,
  PushedImage,
  SkippedImage,
  StagedImage,
  TaggedImage,
} from "./local-images.ts";
export { digestPattern, normalizeImageName, imageNameHeader, localRegistry } from "./reference.ts";
export {
  choosePlatform,
  configMediaTypes,
  formatManifest,
  type ImageBlobs,
  type ImageManifest,
  manifestMediaTypes,
  mediaTypeOfLayer,
  mediaTypeOfManifest,
  type ParsedManifest,
  parseManifest,
} from "./manifest.ts";
export { unpackLimitMessage } from "./local-images.ts";
