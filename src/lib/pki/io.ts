export { RevocationList } from "./revocation-list.ts";
