/** Editor completion, hover help and diagnostics, based on the server's OpenAPI documents. */
import {
  autocompletion,
  type Completion,
  type CompletionContext,
  type CompletionResult,
} from "@codemirror/autocomplete";
import { type Diagnostic, linter } from "@codemirror/lint";
import { type EditorView, hoverTooltip, type Tooltip } from "@codemirror/view";
import { groupVersion } from "#api/index.ts";
import { isJsonObject } from "#lib/base/index.ts";
import { parseManifests } from "../../model/manifests.ts";
import type { KindName } from "../../model/resources.ts";
import {
  type YamlCursor,
  yamlCursorAt,
  type SchemaViolation,
  KindSchema,
  type Schemas,
  typeMetaAt,
} from "../../model/schema.ts";
import { requestJson } from "../state/api.ts";
import { listableResources } from "../state/discovery.ts";
import { t } from "../state/preferences.ts";

export const schemaEditorExtensions = () => [
  autocompletion({ override: [complete], icons: false }),
  linter(check, { delay: 300 }),
  hoverTooltip(help),
];

const documents = new Map<string, Promise<Schemas>>();

/** Returns an empty schema if the kind's schema cannot be loaded. */
async function schemaOf({ apiVersion = "", kind = "" }: KindName): Promise<KindSchema> {
  if (!listableResources().some((each) => each.kind === kind) || !/^([\w.-]+\/)?v\w+$/.test(apiVersion))
    return new KindSchema({}, kind);
  if (!documents.has(apiVersion)) {
    const path = `/openapi/v3/${apiVersion.includes("/") ? "apis" : "api"}/${apiVersion}`;
    documents.set(
      apiVersion,
      requestJson<{ components: { schemas: Schemas } }>(path).then(
        ({ components }) => components.schemas,
        () => ({}),
      ),
    );
  }
  return new KindSchema(await documents.get(apiVersion)!, kind);
}

async function complete({ state, pos, explicit }: CompletionContext): Promise<CompletionResult | null> {
  const text = state.doc.toString();
  const cursor = yamlCursorAt(text.slice(0, pos));
  if (cursor === undefined || (cursor.word === "" && !explicit)) return null;
  const type = typeMetaAt(text, pos);
  const options = typeOptions(cursor, type) ?? schemaOptions(cursor, await schemaOf(type));
  return { from: pos - cursor.word.length, options, validFor: /^[\w./-]*$/ };
}

/** Returns completions for `kind` and `apiVersion`, which must be known before a schema applies. */
function typeOptions({ path, field }: YamlCursor, { kind, apiVersion }: KindName): Completion[] | undefined {
  if (path.length > 0) return undefined;
  const resources = listableResources();
  const labelled = (labels: readonly string[]) => [...new Set(labels)].map((label) => ({ label }));
  if (field === "kind")
    return labelled(
      resources.filter((each) => !apiVersion || groupVersion(each) === apiVersion).map((each) => each.kind),
    );
  if (field === "apiVersion")
    return labelled(resources.filter((each) => !kind || each.kind === kind).map(groupVersion));
  return kind && apiVersion ? undefined : ["apiVersion", "kind"].map((label) => ({ label, apply: `${label}: ` }));
}

function schemaOptions({ path, field }: YamlCursor, schema: KindSchema): Completion[] {
  if (field !== undefined) {
    const own = schema.at([...path, field]);
    return (own?.enum ?? (own?.type === "boolean" ? [true, false] : [])).map((value) => ({ label: String(value) }));
  }
  const { properties = {}, required = [] } = schema.at(path) ?? {};
  return Object.keys(properties).map((label) => {
    const { type, description } = schema.at([...path, label]) ?? {};
    const apply = type === "object" || type === "array" ? `${label}:` : `${label}: `;
    return { label, apply, detail: type, info: description, boost: required.includes(label) ? 1 : 0 };
  });
}

async function check({ state }: EditorView): Promise<readonly Diagnostic[]> {
  const found = parseManifests(state.doc.toString()).map(async ({ value, errors, spanOf }) => {
    const violations = isJsonObject(value) ? (await schemaOf(value)).violations(value) : [];
    return [
      ...errors,
      ...violations.map((violation) => ({ ...spanOf(violation.path), message: describeViolation(violation) })),
    ];
  });
  return (await Promise.all(found)).flat().map((each) => ({ ...each, severity: "error" }));
}

function describeViolation(violation: SchemaViolation): string {
  switch (violation.type) {
    case "unknownField":
      return t.unknownField(String(violation.path.at(-1)));
    case "missingField":
      return t.missingField(violation.field);
    case "wrongType":
      return t.wrongType(violation.expected);
    case "wrongValue":
      return t.wrongValue(violation.allowed.join(", "));
  }
}

/** Returns the description of the field whose key is under the pointer. */
async function help({ state }: EditorView, pos: number): Promise<Tooltip | null> {
  const text = state.doc.toString();
  const word = state.wordAt(pos);
  const cursor = word && text[word.to] === ":" ? yamlCursorAt(text.slice(0, word.to)) : undefined;
  const textContent = cursor && (await schemaOf(typeMetaAt(text, pos))).at([...cursor.path, cursor.word])?.description;
  if (!word || !textContent) return null;
  return {
    pos: word.from,
    end: word.to,
    create: () => ({ dom: Object.assign(document.createElement("div"), { className: "field-help", textContent }) }),
  };
}
