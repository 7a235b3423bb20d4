/** The S3 endpoint and credentials for cluster snapshots. */
import type { S3Settings } from "#store/cluster-snapshot/index.ts";

/** Reads the standard AWS environment variables. Values in `given` take precedence. */
export function s3FromEnvironment(given: { readonly endpoint?: string; readonly region?: string }): S3Settings {
  const { env } = process;
  const settings = {
    endpoint: given.endpoint ?? env["AWS_ENDPOINT_URL_S3"] ?? env["AWS_ENDPOINT_URL"],
    region: given.region ?? env["AWS_REGION"],
    accessKeyId: env["AWS_ACCESS_KEY_ID"],
    secretAccessKey: env["AWS_SECRET_ACCESS_KEY"],
    sessionToken: env["AWS_SESSION_TOKEN"],
  };
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
}
