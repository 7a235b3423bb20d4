export {
  type AccountKey,
  AcmeClient,
  type AcmeOptions,
  type AcmeChallenge,
  createAccountKey,
  type ExternalAccount,
  thumbprintOf,
  type TxtRecord,
} from "./client.ts";
export { challengePath } from "./protocol.ts";
