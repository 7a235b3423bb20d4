export {
  type AccountKey,
  AcmeClient,
  type AcmeOptions,
  type Challenge,
  challengePath,
  createAccountKey,
  thumbprintOf,
} from "./client.ts";
