/** The CEL rules of a schema (`x-kubernetes-validations`). They are compiled once for each schema. */
import { equalJson, getKey, isJsonObject } from "#lib/base/index.ts";
import {
  type SharedCostBudget,
  type CelType,
  compileCel,
  type CelEnvironment,
  EvaluationError,
  fromJson,
  kubernetesFunctions,
  Optional,
  OutOfBudgetError,
  type CelProgram,
  type CelValue,
} from "#api/cel/index.ts";
import { duplicate, type FieldError, forbiddenField, invalidValue, required } from "#api/index.ts";
import type { ValidationRule } from "#api/types/apiextensions.v1.ts";
import { celTypeOf } from "../cel-type.ts";
import { findField } from "../field-path.ts";
import { correlateOldItems } from "./validate-lists.ts";
import { ValidationBudget } from "./validation-budget.ts";
import { isEmbeddedResource, itemSchemaOf, type Schema, mapValueSchemaOf } from "../schema.ts";

export interface CompiledRule {
  readonly source: ValidationRule;
  readonly program: CelProgram | undefined;
  readonly problem?: string;
  /** Whether the rule uses `oldSelf`. Such a rule is skipped if there is no old value. */
  readonly usesOldSelf: boolean;
  readonly message?: CelProgram | undefined;
  readonly messageProblem?: string;
}

export function compileRules(schema: Schema, type: CelType): readonly CompiledRule[] {
  return (schema["x-kubernetes-validations"] ?? []).map((source) => compileRule(source, type));
}

export function ruleEnvironmentOf({ optionalOldSelf }: ValidationRule, self: CelType): CelEnvironment {
  const oldSelf: CelType = optionalOldSelf ? { kind: "optional", element: self } : self;
  return { variables: { self, oldSelf }, functions: kubernetesFunctions };
}

function compileRule(source: ValidationRule, self: CelType): CompiledRule {
  const both = ruleEnvironmentOf(source, self);
  // If the rule compiles without `oldSelf`, it does not use it.
  const alone = compileCel(source.rule, { ...both, variables: { self } });
  const { program, text } = alone.program ? alone : compileCel(source.rule, both);
  const usesOldSelf = alone.program === undefined && program !== undefined;
  const rule = { source, usesOldSelf, ...compileMessage(source, both) };
  if (program === undefined) return { ...rule, program, problem: `compilation failed: ${text}` };
  if (!isOf(program, "bool")) {
    return { ...rule, program: undefined, problem: "cel expression must evaluate to a bool" };
  }
  return { ...rule, program };
}

function compileMessage({ messageExpression }: ValidationRule, environment: CelEnvironment) {
  if (!messageExpression) return {};
  const { program, text } = compileCel(messageExpression, environment);
  if (program === undefined) return { messageProblem: `messageExpression compilation failed: ${text}` };
  if (!isOf(program, "string")) return { messageProblem: "messageExpression must evaluate to a string" };
  return { message: program };
}

const isOf = ({ type }: CelProgram, name: string): boolean =>
  type.kind === "dyn" || (type.kind === "simple" && type.name === name);

/** A tree of the schema nodes that have rules. */
interface RuleNode {
  readonly schema: Schema;
  readonly type: CelType;
  readonly rules: readonly CompiledRule[];
  readonly properties: ReadonlyMap<string, RuleNode>;
  readonly values: RuleNode | undefined;
  readonly items: RuleNode | undefined;
}

const compiled = new WeakMap<Schema, RuleNode | "none">();

interface RuleOptions {
  readonly path: string;
  /** Whether this is the schema of a whole object. */
  readonly isResource: boolean;
  readonly budget?: ValidationBudget;
}

/** `old` is undefined for a new object. */
export function validateCelRules(
  schema: Schema,
  value: unknown,
  old: unknown,
  { path, isResource, budget = new ValidationBudget() }: RuleOptions = { path: "", isResource: true },
): FieldError[] {
  let root = compiled.get(schema);
  if (root === undefined) compiled.set(schema, (root = nodeOf(schema, "self", isResource) ?? "none"));
  if (root === "none") return [];
  const run = new RuleRun(budget.rules);
  run.visit(root, { value, old, path, isUnchanged: () => false });
  return run.errors;
}

function nodeOf(schema: Schema, name: string, isResource = isEmbeddedResource(schema)): RuleNode | undefined {
  const type = celTypeOf(schema, name, isResource);
  if (type === undefined) return undefined;
  const rules = compileRules(schema, type);
  const properties = new Map<string, RuleNode>();
  for (const [key, own] of Object.entries(schema.properties ?? {})) {
    const node = nodeOf(own, `${name}.${key}`);
    if (node) properties.set(key, node);
  }
  const valueSchema = mapValueSchemaOf(schema);
  const itemSchema = itemSchemaOf(schema);
  const values = valueSchema && nodeOf(valueSchema, `${name}.@values`);
  const items = itemSchema && nodeOf(itemSchema, `${name}.@items`);
  if (rules.length === 0 && properties.size === 0 && !values && !items) return undefined;
  return { schema, type, rules, properties, values, items };
}

interface Position {
  readonly value: unknown;
  readonly old: unknown;
  readonly path: string;
  /**
   * Reports whether the update leaves the value unchanged. Errors are then ignored (ratcheting), because the rule may
   * be newer than the value.
   */
  readonly isUnchanged: () => boolean;
}

class RuleRun {
  readonly errors: FieldError[] = [];
  readonly #budget: SharedCostBudget;
  #isOver = false;

  constructor(budget: SharedCostBudget) {
    this.#budget = budget;
  }

  visit(node: RuleNode, position: Position): void {
    const { value, old, path } = position;
    if (value === null || value === undefined || this.#isOver) return;
    this.#check(node, position);
    const inside = (child: RuleNode, next: Omit<Position, "isUnchanged">) =>
      this.visit(child, { ...next, isUnchanged: unchanged(next, position) });
    if (Array.isArray(value) && node.items) {
      const oldItem = correlateOldItems(node.schema, old);
      for (const [index, each] of value.entries()) {
        inside(node.items, { value: each, old: oldItem(each), path: `${path}[${index}]` });
      }
    } else if (isJsonObject(value)) {
      const before = isJsonObject(old) ? old : {};
      for (const [key, each] of Object.entries(value)) {
        const own = node.properties.get(key);
        if (own) inside(own, { value: each, old: getKey(before, key), path: path === "" ? key : `${path}.${key}` });
        else if (node.values) inside(node.values, { value: each, old: getKey(before, key), path: `${path}[${key}]` });
      }
    }
  }

  #check({ rules, type, schema }: RuleNode, { value, old, path, isUnchanged }: Position): void {
    if (rules.length === 0) return;
    const self = fromJson(value, type);
    const before = old === undefined || old === null ? undefined : fromJson(old, type);
    const field = path === "" ? "<nil>" : path;
    const kind = schema.type ?? "";
    for (const rule of rules) {
      const { source, program, usesOldSelf } = rule;
      if (program === undefined) {
        this.errors.push(invalidValue(field, kind, `rule compile error: ${rule.problem}`));
        continue;
      }
      if (usesOldSelf && before === undefined && !source.optionalOldSelf) continue;
      const variables: Record<string, CelValue> = { self };
      if (source.optionalOldSelf) variables["oldSelf"] = new Optional(before);
      else if (before !== undefined) variables["oldSelf"] = before;
      const outcome = this.#evaluate(program, variables);
      if (outcome === true) continue;
      if (outcome instanceof OutOfBudgetError) {
        if (this.#budget.isUsedUp) return this.#stop(invalidValue(field, kind, `validation ${overBudget}`));
        // The result would be ignored. Skipping the rule keeps an object updatable if it predates the rule or the cost
        // limit.
        if (!usesOldSelf && isUnchanged()) continue;
        return this.#stop(invalidValue(field, kind, `'${outcome.message}': ${overLimit} rule: ${ruleText(source)}`));
      }
      if (outcome instanceof EvaluationError) {
        this.errors.push(invalidValue(field, kind, `${failureText(outcome)} rule: ${ruleText(source)}`));
      } else if (usesOldSelf || !isUnchanged()) {
        const made = rule.message && this.#evaluate(rule.message, variables);
        if (made instanceof OutOfBudgetError) return this.#stop(invalidValue(field, kind, this.#costlyMessage(source)));
        const detail = messageOf(source, made);
        this.errors.push(errorOf(source, { path, value, detail, schema }));
      }
    }
  }

  #evaluate(program: CelProgram, variables: Record<string, CelValue>): CelValue | EvaluationError | OutOfBudgetError {
    try {
      return this.#budget.evaluate(program, variables);
    } catch (error) {
      if (error instanceof EvaluationError || error instanceof OutOfBudgetError) return error;
      throw error;
    }
  }

  #stop(error: FieldError): void {
    this.errors.push(error);
    this.#isOver = true;
  }

  #costlyMessage({ messageExpression }: ValidationRule): string {
    if (this.#budget.isUsedUp) return `messageExpression evaluation ${overBudget}`;
    return `${overLimit} messageExpression: ${JSON.stringify(messageExpression)}`;
  }
}

const overBudget = "failed due to running out of cost budget, no further validation rules will be run";
const overLimit = "no further validation rules will be run due to call cost exceeds limit for";

function failureText({ message }: EvaluationError): string {
  if (!message.startsWith("no such overload")) return `${message} evaluating`;
  return `'${message}': call arguments did not match a supported operator, function or macro signature for`;
}

/** Returns a failed rule's message. `made` is the result of its messageExpression, if it has one. */
function messageOf(source: ValidationRule, made: unknown): string {
  const text = typeof made === "string" ? made.trim() : "";
  const isFit = text !== "" && text.length <= messageLengthMax && !text.includes("\n");
  return isFit ? text : source.message ? source.message.trim() : `failed rule: ${ruleText(source)}`;
}

const messageLengthMax = 5 * 1024;

const ruleText = ({ message, rule }: ValidationRule): string => (message || rule).trim();

/** Compares the values at most once, and only if a rule fails. */
function unchanged({ value, old }: Omit<Position, "isUnchanged">, parent: Position): () => boolean {
  let known: boolean | undefined;
  return () => (known ??= old === undefined ? parent.isUnchanged() : equalJson(value, old));
}

function errorOf(
  rule: ValidationRule,
  at: { readonly path: string; readonly value: unknown; readonly detail: string; readonly schema: Schema },
): FieldError {
  const inside = rule.fieldPath ? findField(rule.fieldPath, at.schema) : undefined;
  const below = typeof inside === "object" ? inside.path : "";
  const field = [at.path, below].filter((part) => part !== "").join(".") || "<nil>";
  // Objects and lists can be large, so the message leaves them out.
  const shown = at.schema.type === "object" || at.schema.type === "array" ? undefined : at.value;
  switch (rule.reason) {
    case "FieldValueForbidden":
      return forbiddenField(field, at.detail);
    case "FieldValueRequired":
      return required(field, at.detail);
    case "FieldValueDuplicate":
      return duplicate(field, shown);
    default:
      return invalidValue(field, shown, at.detail);
  }
}
