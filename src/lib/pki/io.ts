export { type Revocation, RevocationList, revocationSchema } from "./revocation-list.ts";
