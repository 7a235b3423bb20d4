import type { SelfSubjectReview } from "#api/types/authentication.v1.ts";
import type { Client } from "./types.ts";

/** Asks the API server who the client's user is. */
export async function reviewCurrentUser(client: Client): Promise<SelfSubjectReview> {
  const response = await client.raw("/apis/authentication.k8s.io/v1/selfsubjectreviews", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ apiVersion: "authentication.k8s.io/v1", kind: "SelfSubjectReview" }),
  });
  return (await response.json()) as SelfSubjectReview;
}
