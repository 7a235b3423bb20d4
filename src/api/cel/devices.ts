/** The CEL environment for device selectors (KEP-4381), such as `device.attributes["gpu.example.com"].model == "a"`. */
import type { Device, DeviceAttribute } from "#api/types/resource.v1.ts";
import { getKey } from "#lib/base/index.ts";
import type { CelEnvironment } from "./environment.ts";
import { EvaluationError } from "./errors.ts";
import { kubernetesFunctions } from "./library/index.ts";
import { toQuantity } from "./library/quantity.ts";
import { toSemver } from "./library/semver.ts";
import { boolType, dynType, mapType, objectType, opaqueType, stringType } from "./types.ts";
import { LiteralMap, MapValue, StructValue, type CelValue } from "./values.ts";

const typeName = "kubernetes.DRADevice";

export const deviceCelEnvironment: CelEnvironment = {
  variables: {
    device: objectType(typeName, {
      driver: stringType,
      allowMultipleAllocations: boolType,
      // The keys are the domain, then the name without the domain.
      attributes: mapType(stringType, mapType(stringType, dynType)),
      capacity: mapType(stringType, mapType(stringType, opaqueType("kubernetes.Quantity"))),
    }),
  },
  functions: kubernetesFunctions,
  hasBind: true,
};

/** The limits that ResourceSlice validation enforces. */
const sizesMax: readonly (readonly [path: RegExp, size: number])[] = [
  [/^device\.driver$/, 63],
  [/^device\.(attributes|capacity)\.@keys$/, 63],
  [/^device\.(attributes|capacity)(\.@values(\.@keys)?)?$/, 32],
  [/^device\.attributes\.@values\.[^.]+$/, 64],
  [/^device(\.capacity\.@values\.@values)?$/, 0],
];

export function estimateDeviceFieldSize(path: readonly string[]): number | undefined {
  const text = path.join(".");
  return sizesMax.find(([pattern]) => pattern.test(text))?.[1];
}

/** Returns the value of the variable `device`. Names without a domain belong to the domain of the driver. */
export function deviceCelValue(driver: string, device: Device): StructValue {
  return new DeviceValue({
    driver,
    allowMultipleAllocations: device.allowMultipleAllocations ?? false,
    attributes: byDomain(driver, device.attributes, attributeValue),
    capacity: byDomain(driver, device.capacity, ({ value }) => toQuantity(value)),
  });
}

function byDomain<T>(
  driver: string,
  properties: Readonly<Record<string, T>> = {},
  valueOf: (property: T) => CelValue,
): MapValue {
  const domains = new Map<CelValue, [CelValue, CelValue][]>();
  for (const [name, property] of Object.entries(properties)) {
    const slash = name.indexOf("/");
    const domain = slash < 0 ? driver : name.slice(0, slash);
    const entries = domains.get(domain) ?? [];
    domains.set(domain, [...entries, [name.slice(slash + 1), valueOf(property)]]);
  }
  return new Domains(new Map([...domains].map(([domain, entries]) => [domain, LiteralMap.of(entries)])));
}

class DeviceValue extends StructValue {
  readonly typeName = typeName;
  readonly #fields: Readonly<Record<string, CelValue>>;

  constructor(fields: Readonly<Record<string, CelValue>>) {
    super();
    this.#fields = fields;
  }

  get(field: string): CelValue | undefined {
    return getKey(this.#fields, field);
  }

  fields(): readonly string[] {
    return Object.keys(this.#fields);
  }
}

/** Maps by domain. An unknown domain yields an empty map, so that `has` works on its properties. */
class Domains extends MapValue {
  static readonly #empty = LiteralMap.of([]);
  readonly #domains: ReadonlyMap<CelValue, MapValue>;

  constructor(domains: ReadonlyMap<CelValue, MapValue>) {
    super();
    this.#domains = domains;
  }

  get size(): number {
    return this.#domains.size;
  }

  get(domain: CelValue): CelValue {
    return this.#domains.get(domain) ?? Domains.#empty;
  }

  keys(): Iterable<CelValue> {
    return this.#domains.keys();
  }

  override has(domain: CelValue): boolean {
    return this.#domains.has(domain);
  }
}

function attributeValue(attribute: DeviceAttribute): CelValue {
  const { int, bool, string, version, ints, bools, strings, versions } = attribute;
  if (int !== undefined) return BigInt(int);
  if (version !== undefined) return toSemver(version);
  const value = bool ?? string ?? ints?.map(BigInt) ?? bools ?? strings ?? versions?.map((each) => toSemver(each));
  if (value === undefined) throw new EvaluationError("unsupported attribute value");
  return value;
}
