/** Reads a request's order. Any editor of the namespace can write one by hand. */
import * as v from "valibot";
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { concatBytes } from "#lib/base/index.ts";
import { digestOf, type Order, orderPartName, ReleaseError, type ReleaseRequest, type Risk } from "../api/index.ts";

/** The cost of planning, on the leader's only thread, depends on the lengths of an order's lists. */
export const listOf = <T extends v.GenericSchema>(item: T, lengthMax = 500) =>
  v.pipe(v.array(item), v.maxLength(lengthMax));
export const shortText = v.pipe(v.string(), v.maxLength(4096));
export const releaseSourceEntries = {
  commit: v.optional(shortText),
  subject: v.optional(shortText),
  source: v.optional(shortText),
};

export function parseOrder<T extends v.GenericSchema>(schema: T, value: unknown): v.InferOutput<T> {
  const { success, output, issues } = v.safeParse(schema, value, { abortEarly: true });
  if (success) return output;
  throw new ReleaseError(`the request's ${v.getDotPath(issues[0]) ?? "order"} is invalid or too large`);
}

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const risk = v.object({
  type: v.custom<Risk["type"]>((type) => typeof type === "string"),
  name: v.string(),
  items: listOf(v.string(), 5000),
});
const orderSchema = v.object({
  tool: shortText,
  name: shortText,
  intent: v.variant("action", [
    v.object({ action: v.literal("Deploy"), source: v.unknown() }),
    v.object({ action: v.literal("Scale"), name: shortText, replicas: count }),
    v.object({ action: v.literal("Rollback"), number: count, keepsVariables: v.optional(v.boolean()) }),
  ]),
  accepted: v.union([v.literal("all"), listOf(risk, 2000)]),
  waits: v.boolean(),
  timeoutMs: v.optional(v.number()),
});

export async function readOrder(
  client: Client,
  { metadata: { namespace, name }, spec }: ReleaseRequest,
): Promise<Order> {
  const parts = Array.from({ length: spec.parts }, async (_, index) => {
    const secret = await undefinedIfNotFound(
      client.get(resourceReferences.secrets, { namespace, name: orderPartName(name, index) }),
    );
    return Uint8Array.fromBase64(secret?.data?.["order"] ?? "");
  });
  const text = new TextDecoder().decode(concatBytes(await Promise.all(parts)));
  if (digestOf(text) !== spec.digest)
    throw new ReleaseError("the Secrets of the request were changed or deleted; deploy again");
  return parseOrder(orderSchema, JSON.parse(text));
}
