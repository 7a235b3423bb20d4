export {
  type AccountKey,
  AcmeClient,
  AcmeError,
  type AcmeOptions,
  type Challenge,
  challengePath,
  createAccountKey,
  thumbprintOf,
  type TxtRecord,
} from "./client.ts";
