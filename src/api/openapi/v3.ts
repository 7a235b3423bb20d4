/** Builds the documents of OpenAPI 3.0. */
import {
  type OpenApiDialect,
  vendorExtensionsOf,
  type OpenApiOperation,
  pathOperationsOf,
  type OpenApiParameter,
  operationResponsesOf,
  type OpenApiSchema,
} from "./dialect.ts";

export const openApiV3: OpenApiDialect = {
  reference: (name) => ({ $ref: `#/components/schemas/${name}` }),
  // kubectl ignores a description next to a $ref when it follows the reference. So `explain` lists the field with the
  // description of its type, but does not print it twice for the field itself.
  property: (reference, typeText) =>
    typeText === undefined ? { allOf: [reference] } : { ...reference, description: typeText },
  quantity: { oneOf: [{ type: "string" }, { type: "number" }] },
  intOrString: { format: "int-or-string", oneOf: [{ type: "integer" }, { type: "string" }] },
  hasDefaults: true,
  hasAllKeywords: true,
  pathItem: (item) => ({
    ...pathOperationsOf(item, writeOperation),
    ...writeParameters(item.parameters),
  }),
  document: ({ version, paths, schemas }) => ({
    openapi: "3.0.0",
    info: { title: "Kubernetes", version },
    paths,
    components: {
      schemas,
      securitySchemes: { BearerToken: { type: "apiKey", in: "header", name: "authorization" } },
    },
  }),
};

function writeOperation(operation: OpenApiOperation): OpenApiSchema {
  const { tag, id, parameters, consumes, body, results, result } = operation;
  const required = body?.optional ? {} : { required: true };
  return {
    tags: [tag],
    operationId: id,
    ...writeParameters(parameters),
    ...(body ? { requestBody: { content: content(consumes, body.schema), ...required } } : {}),
    responses: operationResponsesOf(operation, { content: content(results, result) }),
    ...vendorExtensionsOf(operation),
  };
}

/** Omits an empty list, as Go does. Otherwise a round trip through a Go client would change the document. */
const writeParameters = (parameters: readonly OpenApiParameter[]): OpenApiSchema =>
  parameters.length > 0 ? { parameters: parameters.map(writeParameter) } : {};

function writeParameter({ type, ...parameter }: OpenApiParameter): OpenApiSchema {
  const required = parameter.in === "path" ? { required: true } : {};
  return { ...parameter, ...required, schema: { type, uniqueItems: true } };
}

const content = (types: readonly string[], schema: OpenApiSchema): OpenApiSchema =>
  Object.fromEntries(types.map((type) => [type, { schema }]));
