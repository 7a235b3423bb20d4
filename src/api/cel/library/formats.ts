/** Named formats of Kubernetes. `format.dns1123Label().validate(name)` returns the errors, or an empty optional. */
import {
  checkDns1035Label,
  checkDns1123Label,
  checkDns1123Subdomain,
  checkLabelValue,
  checkQualifiedName,
  maskTrailingDash,
} from "#api/index.ts";
import { isBase64 } from "#lib/base/index.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { parseTimestamp } from "../time.ts";
import { OpaqueValue, Optional } from "../values.ts";
import { urlProblem } from "./url.ts";

type Check = (text: string) => readonly string[];

export class NamedFormat extends OpaqueValue {
  readonly typeName = "kubernetes.NamedFormat";
  readonly name: string;
  readonly check: Check;
  constructor(name: string, check: Check) {
    super();
    this.name = name;
    this.check = check;
  }
  equals(other: OpaqueValue): boolean {
    return other instanceof NamedFormat && other.name === this.name;
  }
}

const matching =
  (isValid: (text: string) => boolean, problem: string): Check =>
  (text) =>
    isValid(text) ? [] : [problem];

/** Adapts a check to `generateName`, which can end with a dash. */
const prefix =
  (check: Check): Check =>
  (text) =>
    check(maskTrailingDash(text));

const uuid = /^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}$/i;

const checks: Readonly<Record<string, Check>> = {
  dns1123Label: checkDns1123Label,
  dns1123Subdomain: checkDns1123Subdomain,
  dns1035Label: checkDns1035Label,
  qualifiedName: checkQualifiedName,
  dns1123LabelPrefix: prefix(checkDns1123Label),
  dns1123SubdomainPrefix: prefix(checkDns1123Subdomain),
  dns1035LabelPrefix: prefix(checkDns1035Label),
  labelValue: checkLabelValue,
  uri: (text) => {
    const problem = urlProblem(text);
    return problem === undefined ? [] : [problem];
  },
  uuid: matching((text) => uuid.test(text), "does not match the UUID format"),
  byte: matching(isBase64, "invalid base64"),
  date: matching((text) => parseTimestamp(`${text}T00:00:00Z`) !== undefined, "invalid date"),
  datetime: matching((text) => parseTimestamp(text) !== undefined, "invalid datetime"),
};

const known = new Map(Object.entries(checks).map(([name, check]) => [name, new NamedFormat(name, check)]));

export const formatLibrary: readonly Overload[] = [
  ...[...known.values()].map((format) =>
    globalOverload(`format.${format.name}(): kubernetes.NamedFormat`, () => format),
  ),
  globalOverload("format.named(string): optional(kubernetes.NamedFormat)", (name: string) => {
    const format = known.get(name);
    return format ? new Optional(format) : Optional.none;
  }),
  memberOverload(
    "kubernetes.NamedFormat.validate(string): optional(list(string))",
    ({ check }: NamedFormat, text: string) => {
      const problems = check(text);
      return problems.length === 0 ? Optional.none : new Optional(problems);
    },
  ),
];
