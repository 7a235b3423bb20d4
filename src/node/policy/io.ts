export { NftPolicyTable } from "./nft-policy-table.ts";
