export { createRestic, findRestic } from "./program.ts";
export { serveRepository } from "./rest-server.ts";
export { deriveClusterPassword, deriveNodePassword, trimPassword } from "./passwords.ts";
