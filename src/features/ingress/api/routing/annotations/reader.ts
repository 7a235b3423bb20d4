/** Reads one object's annotations and records the outcome of each, so that none is dropped silently. Pure. */
import { restoredByAnnotation } from "#api/kubun/index.ts";
import type { ObjectMeta } from "#api/types/meta.v1.ts";
import type { AnnotationSupport } from "../../kinds/route-report.ts";
import type { DataReference } from "../route.ts";
import {
  type AnnotationGroup,
  type AnnotationTables,
  nginxPrefix,
  kubunAnnotationPrefix,
  securityKeywords,
  proxyPrefix,
} from "./tables.ts";
import type { ValueType } from "./values.ts";

/** Values that turn an annotation off. */
const nothing: ReadonlySet<string> = new Set(["", "false", "off", "0"]);
const quotedLengthMax = 60;

export class AnnotationReader {
  readonly #namespace: string;
  readonly #given: Readonly<Record<string, string>>;
  readonly #tables: AnnotationTables;
  readonly #verdicts = new Map<string, AnnotationSupport>();

  constructor({ namespace = "", annotations = {} }: ObjectMeta, tables: AnnotationTables) {
    this.#namespace = namespace;
    this.#given = annotations;
    this.#tables = tables;
  }

  /** Returns undefined if the annotation is absent or invalid. */
  read<T>(name: string, type: ValueType<T>): T | undefined {
    const text = this.#given[name]?.trim();
    if (text === undefined) return undefined;
    const value = type.parse(text);
    if (value !== undefined) this.#verdicts.set(name, { name, outcome: "honored" });
    else this.reject(name, `its value must be ${type.expected}, not ${JSON.stringify(text.slice(0, quotedLengthMax))}`);
    return value;
  }

  own<T>(name: string, type: ValueType<T>): T | undefined {
    return this.read(kubunAnnotationPrefix + name, type);
  }

  nginx<T>(name: string, type: ValueType<T>): T | undefined {
    return this.read(nginxPrefix + name, type);
  }

  /**
   * Parses `NAME` or `NAMESPACE/NAME`. Other namespaces are rejected, because a tenant could use someone else's
   * Secrets.
   */
  reference(
    name: string,
    kind: DataReference["kind"],
    use: DataReference["use"],
    prefix = nginxPrefix,
  ): DataReference | undefined {
    const namespace = this.#namespace;
    return this.read(prefix + name, {
      expected: `the name of a ${kind} in the namespace ${namespace}`,
      parse(text) {
        const own = text.startsWith(`${namespace}/`) ? text.slice(namespace.length + 1) : text;
        return /^[a-z0-9][-.a-z0-9]{0,252}$/.test(own) ? { kind, namespace, name: own, use } : undefined;
      },
    });
  }

  has(name: string): boolean {
    return name in this.#given;
  }

  /**
   * Records that the annotation cannot be applied. If it is a security annotation, the routes return 503. Any other
   * annotation only causes a warning.
   */
  reject(name: string, message: string): void {
    this.#verdicts.set(name, { name, outcome: this.#groupOf(name)?.protects ? "refused" : "ignored", message });
  }

  /** Records that the annotation has no effect, in a case where that is safe. */
  ignore(name: string, message: string): void {
    this.#verdicts.set(name, { name, outcome: "ignored", message });
  }

  /**
   * Returns the outcome of each annotation, sorted by name. `whyUnread` explains known annotations that were never
   * read.
   */
  verdicts(whyUnread = "it needs another annotation, which is missing"): readonly AnnotationSupport[] {
    const names = Object.keys(this.#given).filter(
      (name) => name !== restoredByAnnotation && (proxyPrefix.test(name) || this.#groupOf(name)),
    );
    return names.toSorted().map((name) => this.#verdicts.get(name) ?? this.#verdictOfUnread(name, whyUnread));
  }

  #verdictOfUnread(name: string, whyUnread: string): AnnotationSupport {
    const group = this.#groupOf(name);
    const asksForNothing = nothing.has(this.#given[name]!.trim().toLowerCase());
    if (group?.outcome === "ignored") return { name, outcome: "ignored", message: group.note };
    if (group !== undefined && asksForNothing) return { name, outcome: "honored" };
    if (group?.outcome === "refused") return { name, outcome: "refused", message: group.note };
    if (group !== undefined) return { name, outcome: group.protects ? "refused" : "ignored", message: whyUnread };
    return securityKeywords.test(name.slice(name.indexOf("/") + 1)) && !asksForNothing
      ? {
          name,
          outcome: "refused",
          message: "kubun does not know it, and its name suggests that it protects the route",
        }
      : { name, outcome: "ignored", message: "kubun does not know it" };
  }

  #groupOf(name: string): AnnotationGroup | undefined {
    const prefix = Object.keys(this.#tables).find((each) => name.startsWith(each)) ?? "";
    return this.#tables[prefix]?.find(({ names }) => names.includes(name.slice(prefix.length)));
  }
}

/** Returns the message for a warning, an Event or a problem. */
export const annotationSupportMessage = ({ name, outcome, message }: AnnotationSupport): string =>
  outcome === "refused"
    ? `the annotation ${name} cannot be enforced, so the routes return 503: ${message}`
    : `the annotation ${name} has no effect: ${message}`;
