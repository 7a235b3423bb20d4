export {
  type AccountKey,
  AcmeClient,
  type AcmeOptions,
  type Challenge,
  challengePath,
  createAccountKey,
  thumbprintOf,
  type TxtRecord,
} from "./client.ts";
