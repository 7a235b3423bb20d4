/** The variables, functions and structs that an expression can use. */
import type { FunctionTable } from "./functions.ts";
import type { CelType } from "./types.ts";
import type { CelValue } from "./values.ts";

export interface CelEnvironment {
  /** Types by variable name. A name can contain a dot, as in `authorizer.requestResource`. */
  readonly variables: Readonly<Record<string, CelType>>;
  readonly functions: FunctionTable;
  /** Whether expressions may use `cel.bind`. */
  readonly hasBind?: boolean;
  /** Looks up the struct for `Name{…}`. Returns undefined if there is no such struct. */
  readonly struct?: (name: string) => StructDeclaration | undefined;
}

export interface StructDeclaration {
  readonly type: CelType;
  /** Returns undefined if there is no such field. */
  field(name: string): CelType | undefined;
  make(fields: ReadonlyMap<string, CelValue>): CelValue;
}
