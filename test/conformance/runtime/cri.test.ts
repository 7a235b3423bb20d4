import { criContract } from "./cri-contract.ts";

criContract("cri");
