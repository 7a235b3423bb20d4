/** Converts custom resources through their CRD's conversion webhook. */
import { internalError } from "#api/index.ts";
import type { CustomResourceConversion } from "#api/types/apiextensions.v1.ts";
import type { World } from "#lib/base/index.ts";
import { conversionReview, type ConvertObjects, convertedObjects } from "#api/crd/index.ts";
import type { WebhookClient } from "../outbound/webhook-client.ts";

const timeoutMs = 30_000;
/** Maximum objects per call. Longer lists are converted in sequential calls. */
const objectsMax = 500;

/** Returns undefined for `strategy: None`, where only the apiVersion changes. */
export function crdConverterOf(
  conversion: CustomResourceConversion | undefined,
  { world, webhooks }: { readonly world: World; readonly webhooks: WebhookClient },
): ConvertObjects | undefined {
  const webhook = conversion?.strategy === "Webhook" ? conversion.webhook : undefined;
  if (webhook?.clientConfig === undefined) return undefined;
  const { clientConfig, conversionReviewVersions: reviewVersions } = webhook;
  return async (objects, apiVersion) => {
    const converted = [];
    for (let start = 0; start < objects.length; start += objectsMax) {
      const part = objects.slice(start, start + objectsMax);
      const request = { reviewVersions, uid: world.random.uuid(), objects: part, apiVersion };
      const of = `conversion webhook for ${part[0]!.apiVersion}, Kind=${part[0]!.kind}`;
      try {
        const answer = await webhooks.call({ clientConfig, body: conversionReview(request), timeoutMs }).catch(failed);
        converted.push(...convertedObjects(request, answer));
      } catch (error) {
        throw internalError(new Error(`${of} ${(error as Error).message}`, { cause: error }));
      }
    }
    return converted;
  };
}

function failed(error: Error): never {
  throw new Error(`failed: ${error.message}`, { cause: error });
}
