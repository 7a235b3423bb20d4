export { type Revocation, RevocationList } from "./revocation-list.ts";
