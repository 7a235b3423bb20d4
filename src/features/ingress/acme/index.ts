export {
  type AccountKey,
  AcmeClient,
  type AcmeOptions,
  type Challenge,
  createAccountKey,
  type ExternalAccount,
  thumbprintOf,
  type TxtRecord,
} from "./client.ts";
export { challengePath } from "./protocol.ts";
