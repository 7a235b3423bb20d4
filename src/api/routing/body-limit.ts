/** How large the body of a request may be, by the annotations of an Ingress or a route. Pure. */
import { quantityValue, tryParseQuantity } from "#api/index.ts";

const ownAnnotation = "kubun.dev/max-body-size";
/** Many charts set it. Its units are `k`, `m` and `g`, all of them powers of 1024. */
const nginxAnnotation = "nginx.ingress.kubernetes.io/proxy-body-size";

/**
 * Returns undefined if there is no limit, which zero also stands for. `report` gets what is wrong with an annotation.
 */
export function bodyLimitOf(
  annotations: Readonly<Record<string, string>> = {},
  report: (message: string) => void,
): number | undefined {
  const name = ownAnnotation in annotations ? ownAnnotation : nginxAnnotation;
  const given = annotations[name];
  if (given === undefined) return undefined;
  const text = name === ownAnnotation ? given : given.replace(/[kmg]$/i, (unit) => `${unit.toUpperCase()}i`);
  // As a quantity, `10m` would be a hundredth of a byte.
  const quantity = /^\d+([kMGT]|[KMGT]i)?$/.test(text) ? tryParseQuantity(text) : undefined;
  if (quantity === undefined) report(`${name} is not a size like ${name === ownAnnotation ? "10Mi" : "10m"}: ${given}`);
  return (quantity && Number(quantityValue(quantity))) || undefined;
}
