/** Names and sources of images, without the code of any runtime. */
export { applyChanges, type RunConfig } from "./changes.ts";
export { type Credentials, type HostTls, type Mirror, parseEndpoint, type Registries } from "./registries.ts";
