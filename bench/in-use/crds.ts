/** Generates CRDs that resemble an operator's CRDs. Pure. */
import type { Draft } from "#api/index.ts";
import type { CustomResourceDefinition, JSONSchemaProps } from "#api/types/apiextensions.v1.ts";

const kindsPerGroup = 5;
/** Makes a CRD about 33 kB. */
const fieldsPerObject = 17;

export function crdOf(index: number): Draft<CustomResourceDefinition> {
  const group = `group${Math.floor(index / kindsPerGroup)}.example.com`;
  const kind = `Kind${index}`;
  const plural = kind.toLowerCase() + "s";
  const fields = (amount: number): JSONSchemaProps => ({
    type: "object",
    properties: Object.fromEntries(Array.from({ length: amount }, (_, each) => [`field${each}`, fieldOf(each, kind)])),
  });
  const condition: JSONSchemaProps = {
    type: "object",
    required: ["type", "status"],
    properties: { type: { type: "string" }, status: { type: "string" } },
  };
  return {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: "Cluster",
      names: { plural, kind, categories: ["managed"] },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: [{ name: "AGE", type: "date", jsonPath: ".metadata.creationTimestamp" }],
          schema: {
            openAPIV3Schema: {
              type: "object",
              properties: {
                spec: {
                  type: "object",
                  properties: { forProvider: fields(fieldsPerObject), initProvider: fields(fieldsPerObject) },
                },
                status: {
                  type: "object",
                  properties: { atProvider: fields(fieldsPerObject), conditions: { type: "array", items: condition } },
                },
              },
            },
          },
        },
      ],
    },
  };
}

function fieldOf(index: number, kind: string): JSONSchemaProps {
  const text = `Field ${index} of ${kind}, which says at some length what the provider makes of it when it is set.`;
  return {
    type: "object",
    description: text,
    properties: {
      name: { type: "string", description: `${text} The name.` },
      size: { type: "integer", description: `${text} The size.`, minimum: 0 },
      tags: { type: "object", additionalProperties: { type: "string" }, description: `${text} Tags.` },
    },
  };
}
