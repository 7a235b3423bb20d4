import { expect, test } from "bun:test";
import { encodeOpenApiV2 } from "./protobuf.ts";

test("the protobuf encoding matches gnostic's byte for byte", () => {
  const document = {
    swagger: "2.0",
    info: { title: "T", version: "v1" },
    paths: {
      "/w/": {
        get: {
          tags: ["w_v1"],
          operationId: "listW",
          consumes: ["*/*"],
          produces: ["application/json"],
          schemes: ["https"],
          parameters: [
            { $ref: "#/parameters/limit" },
            { name: "name", in: "path", type: "string", description: "N", required: true, uniqueItems: true },
          ],
          responses: {
            "200": { description: "OK", schema: { $ref: "#/definitions/W" } },
            "401": { description: "Unauthorized" },
          },
          "x-kubernetes-action": "list",
        },
        post: {
          parameters: [{ name: "body", in: "body", required: true, schema: { $ref: "#/definitions/W" } }],
          responses: { "201": { description: "Created" } },
        },
        parameters: [{ $ref: "#/parameters/limit" }],
      },
    },
    definitions: {
      W: {
        type: "object",
        description: "A W.",
        required: ["a", "b"],
        properties: {
          a: { type: "array", items: { type: "string", format: "byte" }, "x-kubernetes-list-type": "set" },
          b: { type: "object", additionalProperties: { type: "integer" } },
          c: { type: "string", enum: ["X", "Y"] },
        },
        "x-kubernetes-group-version-kind": [{ group: "g", kind: "W", version: "v1" }],
      },
    },
    parameters: { limit: { name: "limit", in: "query", type: "integer", description: "L", uniqueItems: true } },
    securityDefinitions: { BearerToken: { type: "apiKey", in: "header", name: "authorization" } },
    security: [{ BearerToken: [] }],
  };
  // Made with gnostic-models 0.7.0: ParseDocument and a deterministic Marshal. The text of each Any is JSON.
  const expected =
    "CgMyLjASBwoBVBICdjFCrAISqQIKAy93LxKhAhLHAQoEd192MSoFbGlzdFcyEGFwcGxpY2F0aW9uL2pzb246AyovKkIWEhQKEiMvcGFyYW1ldG" +
    "Vycy9saW1pdEIiCiASHiIcCAESBHBhdGgaAU4iBG5hbWUqBnN0cmluZ5gBAUo9CiIKAzIwMBIbChkKAk9LEhMKEQoPIy9kZWZpbml0aW9ucy9X" +
    "ChcKAzQwMRIQCg4KDFVuYXV0aG9yaXplZFIFaHR0cHNqHwoTeC1rdWJlcm5ldGVzLWFjdGlvbhIIEgYibGlzdCIiPUIlCiMKIRIEYm9keRoEYm" +
    "9keSABKhEKDyMvZGVmaW5pdGlvbnMvV0oUChIKAzIwMRILCgkKB0NyZWF0ZWRKFhIUChIjL3BhcmFtZXRlcnMvbGltaXRKhwIKhAIKAVcS/gEi" +
    "BEEgVy6aAQFhmgEBYrIBCAoGb2JqZWN0ygGQAQpJCgFhEkSyAQcKBWFycmF5ugETChESBGJ5dGWyAQgKBnN0cmluZ/oBIQoWeC1rdWJlcm5ldG" +
    "VzLWxpc3QtdHlwZRIHEgUic2V0IgohCgFiEhyqAQ4KDLIBCQoHaW50ZWdlcrIBCAoGb2JqZWN0CiAKAWMSG6IBBRIDIlgiogEFEgMiWSKyAQgK" +
    "BnN0cmluZ/oBTgofeC1rdWJlcm5ldGVzLWdyb3VwLXZlcnNpb24ta2luZBIrEilbeyJncm91cCI6ImciLCJraW5kIjoiVyIsInZlcnNpb24iOi" +
    "J2MSJ9XVIsCioKBWxpbWl0EiESHxodEgVxdWVyeRoBTCIFbGltaXQyB2ludGVnZXKgAQFiEQoPCgtCZWFyZXJUb2tlbhIAajIKMAoLQmVhcmVy" +
    "VG9rZW4SIRIfCgZhcGlLZXkSDWF1dGhvcml6YXRpb24aBmhlYWRlcg==";
  expect(encodeOpenApiV2(document).toBase64()).toBe(expected);
});

test("an unknown field causes an error", () => {
  expect(() => encodeOpenApiV2({ swagger: "2.0", webhooks: {} })).toThrow("no field for webhooks");
});
