/**
 * The functions that Kubernetes 1.37 offers to all newly written expressions. These are the functions of 1.36, because
 * upstream allows a function in new expressions only one release after adding it. Each caller declares its variables.
 */
import { FunctionTable } from "../functions.ts";
import { authorizerLibrary } from "./authorizer.ts";
import { formatLibrary } from "./formats.ts";
import { listLibrary } from "./lists.ts";
import { networkLibrary } from "./network.ts";
import { operatorOverloads } from "./operators.ts";
import { optionalLibrary } from "./optionals.ts";
import { jsonPatchLibrary } from "./patches.ts";
import { quantityLibrary } from "./quantity.ts";
import { regexLibrary } from "./regex.ts";
import { semverLibrary } from "./semver.ts";
import { standardLibrary } from "./standard.ts";
import { stringLibrary } from "./strings.ts";
import { timeLibrary } from "./times.ts";
import { urlLibrary } from "./url.ts";

const everywhere = [
  operatorOverloads,
  standardLibrary,
  timeLibrary,
  optionalLibrary,
  stringLibrary,
  listLibrary,
  regexLibrary,
  urlLibrary,
  networkLibrary,
  quantityLibrary,
  semverLibrary,
  formatLibrary,
  authorizerLibrary,
];

export const kubernetesFunctions = new FunctionTable(everywhere);

export const mutationFunctions = new FunctionTable([...everywhere, jsonPatchLibrary]);
