/**
 * ImagePolicyWebhook: asks an external server whether a pod's images may run. Disabled by default, and requires an
 * `imagePolicy` configuration with that server's kubeconfig.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/imagepolicy
 */
import { type Draft, forbidden } from "#api/index.ts";
import { configurationKind } from "#api/crd/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { LoadingCache } from "#lib/cache/index.ts";
import { resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginConfiguration, PluginContext } from "../plugin.ts";
import { addsNewImages, podImagesOf } from "../pod-images.ts";
import { reviewStatusOf } from "../../outbound/review-server.ts";

interface ImagePolicy {
  readonly kubeConfigFile: string;
  /** Cache TTL in seconds. 0 selects the default, and -1 disables caching. */
  readonly allowTTL: number;
  readonly denyTTL: number;
  /** Delay after the first failed call, in milliseconds. */
  readonly retryBackoff: number;
  /** Whether to allow pods when the server is unreachable. */
  readonly defaultAllow: boolean;
}

const defaults = { allowTTL: 300, denyTTL: 30, retryBackoff: 500 };
const timeoutMs = 30_000;
const cacheOptions = { name: "image-reviews", bytesMax: 8 * 1024 * 1024 };
const type = { apiVersion: "imagepolicy.k8s.io/v1alpha1", kind: "ImageReview" };
/** Pod annotations that contain this string are forwarded to the server, for example to justify an exception. */
const annotationPart = ".image-policy.k8s.io/";
const auditPrefix = "imagepolicywebhook.image-policy.k8s.io/";

const ttl = { type: "integer", minimum: -1, maximum: 1800, default: 0 };
/** Upstream's file has neither apiVersion nor kind. */
const fileType = { apiVersion: "apiserver.config.k8s.io/v1", kind: "ImagePolicyWebhookConfiguration" };
const configuration = configurationKind<{ readonly imagePolicy: ImagePolicy }>({
  group: "apiserver.config.k8s.io",
  versions: ["v1"],
  kind: fileType.kind,
  schema: {
    type: "object",
    required: ["imagePolicy"],
    properties: {
      imagePolicy: {
        type: "object",
        required: ["kubeConfigFile"],
        properties: {
          kubeConfigFile: { type: "string", minLength: 1 },
          allowTTL: ttl,
          denyTTL: ttl,
          retryBackoff: { type: "integer", minimum: 0, maximum: 300_000, default: 0 },
          defaultAllow: { type: "boolean", default: false },
        },
      },
    },
  },
});

interface ReviewStatus {
  readonly allowed: boolean;
  readonly reason: string;
  readonly auditAnnotations: Readonly<Record<string, string>>;
}

type Review = (spec: object) => ReviewStatus | Promise<ReviewStatus>;

export function imagePolicyWebhook(context: PluginContext): AdmissionPlugin {
  let review: Review = () => Promise.reject(new Error("the plugin has no configuration"));
  let allowsOnFailure = false;
  return {
    name: "ImagePolicyWebhook",
    isOptional: true,
    operations: ["CREATE", "UPDATE"],
    async configure(given) {
      const { imagePolicy } = configuration.read({ ...fileType, ...(given.document as object) });
      review = await reviewer(context, imagePolicy, given);
      allowsOnFailure = imagePolicy.defaultAllow;
    },
    matches: addsNewImages,
    async validate(request) {
      const { definition, name, client } = request;
      const refuse = (why: string) => forbidden(resourceName(definition), name, why);
      let status: ReviewStatus;
      try {
        status = await review(specOf(request));
      } catch (error) {
        context.log.warn("failed to call the image policy webhook", { error });
        if (!allowsOnFailure) throw refuse(`the image policy webhook has not answered: ${(error as Error).message}`);
        client?.annotate(`${auditPrefix}failed-open`, "true");
        return;
      }
      for (const [key, value] of Object.entries(status.auditAnnotations)) client?.annotate(auditPrefix + key, value);
      if (status.allowed) return;
      const why = status.reason === "" ? "" : `: ${status.reason}`;
      throw refuse(`image policy webhook backend denied one or more images${why}`);
    },
  };
}

async function reviewer(
  { sendReview, clock }: PluginContext,
  { kubeConfigFile, allowTTL, denyTTL, retryBackoff }: ImagePolicy,
  { reviewServer }: PluginConfiguration,
): Promise<Review> {
  const server = await reviewServer(kubeConfigFile);
  const answers = new LoadingCache<ReviewStatus>(clock, cacheOptions);
  const ttlMs = ({ allowed }: ReviewStatus): number => {
    const seconds = allowed ? allowTTL || defaults.allowTTL : denyTTL || defaults.denyTTL;
    return Math.max(0, seconds) * 1000;
  };
  const firstPauseMs = retryBackoff || defaults.retryBackoff;
  const ask = async (spec: object): Promise<ReviewStatus> =>
    statusOf(await sendReview(server, { ...type, metadata: {}, spec, status: {} }, { timeoutMs, firstPauseMs }));
  return (spec) => answers.get(JSON.stringify(spec), () => ask(spec), ttlMs);
}

function specOf({ object, namespace }: AdmissionRequest): object {
  const pod = object as Draft<Pod>;
  const annotations = Object.entries(pod.metadata.annotations ?? {}).filter(([key]) => key.includes(annotationPart));
  return {
    containers: podImagesOf(pod).map(({ reference }) => ({ image: reference })),
    ...(annotations.length > 0 ? { annotations: Object.fromEntries(annotations) } : {}),
    namespace,
  };
}

function statusOf(answer: unknown): ReviewStatus {
  const status = reviewStatusOf(answer, type);
  const { allowed, reason, auditAnnotations } = (status ?? {}) as Partial<Record<keyof ReviewStatus, unknown>>;
  return {
    allowed: allowed === true,
    reason: typeof reason === "string" ? reason : "",
    auditAnnotations: Object.fromEntries(
      Object.entries(auditAnnotations ?? {}).filter((entry): entry is [string, string] => typeof entry[1] === "string"),
    ),
  };
}
