/** OpenAPI 2.0 (Swagger). */
import {
  type OpenApiDialect,
  vendorExtensionsOf,
  type OpenApiOperation,
  pathOperationsOf,
  type OpenApiParameter,
  operationResponsesOf,
  type OpenApiSchema,
} from "./dialect.ts";

/** Creates a dialect for one document. It is stateful, because it collects the parameters that operations share. */
export function createOpenApiV2(): OpenApiDialect {
  const shared: Record<string, OpenApiSchema> = {};
  const refer = (parameter: OpenApiParameter): OpenApiSchema => {
    // These two cannot be shared: the description of `name` includes the kind, and `path` can be a path or a query
    // parameter.
    if (parameter.name === "name" || parameter.name === "path") return writeParameter(parameter);
    shared[parameter.name] ??= writeParameter(parameter);
    return { $ref: `#/parameters/${parameter.name}` };
  };
  return {
    reference: (name) => ({ $ref: `#/definitions/${name}` }),
    property: (reference) => ({ ...reference }),
    quantity: { type: "string" },
    intOrString: { type: "string", format: "int-or-string" },
    hasDefaults: false,
    hasAllKeywords: false,
    pathItem: (item) => ({
      ...pathOperationsOf(item, (operation) => writeOperation(operation, refer)),
      ...(item.parameters.length > 0 ? { parameters: item.parameters.map(refer) } : {}),
    }),
    document: ({ version, paths, schemas }) => ({
      swagger: "2.0",
      info: { title: "Kubernetes", version },
      paths,
      definitions: schemas,
      parameters: Object.fromEntries(Object.entries(shared).toSorted(([a], [b]) => (a < b ? -1 : 1))),
      securityDefinitions: { BearerToken: { type: "apiKey", in: "header", name: "authorization" } },
      security: [{ BearerToken: [] }],
    }),
  };
}

function writeOperation(
  operation: OpenApiOperation,
  refer: (parameter: OpenApiParameter) => OpenApiSchema,
): OpenApiSchema {
  const { tag, id, consumes, body, results, result } = operation;
  const parameters = operation.parameters.map(refer);
  const required = body?.optional ? {} : { required: true };
  if (body) parameters.unshift({ name: "body", in: "body", ...required, schema: body.schema });
  return {
    tags: [tag],
    operationId: id,
    ...(consumes.length > 0 ? { consumes } : {}),
    produces: results,
    schemes: ["https"],
    ...(parameters.length > 0 ? { parameters } : {}),
    responses: operationResponsesOf(operation, { schema: result }),
    ...vendorExtensionsOf(operation),
  };
}

function writeParameter(parameter: OpenApiParameter): OpenApiSchema {
  return { ...parameter, ...(parameter.in === "path" ? { required: true } : {}), uniqueItems: true };
}
