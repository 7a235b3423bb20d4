export { createRestic, findRestic } from "./runner.ts";
export { keepDamagedFiles, listRepository, repositoryFreeBytes, serveRepository } from "./rest-server.ts";
export { deriveClusterPassword, deriveNodePassword } from "./passwords.ts";
