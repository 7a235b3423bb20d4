/**
 * A path from a variable to a value in it: `self`, `ports`, `@items`, `name`.
 *
 * cel-go stores paths in Go slices, so two paths that extend the same parent can alias their last element, and the
 * later one overwrites it. This makes some estimates too low, and existing CRDs may depend on that. Paths here
 * therefore alias in the same way.
 */
export class VariablePath {
  static readonly none = new VariablePath([], 0);
  readonly #shared: string[];
  readonly #length: number;

  private constructor(shared: string[], length: number) {
    this.#shared = shared;
    this.#length = length;
  }

  get names(): string[] {
    return this.#shared.slice(0, this.#length);
  }

  to(name: string): VariablePath {
    // The capacity of a slice doubles, so it is full when its length is a power of two.
    const isFull = (this.#length & (this.#length - 1)) === 0;
    const shared = isFull ? this.names : this.#shared;
    shared[this.#length] = name;
    return new VariablePath(shared, this.#length + 1);
  }
}
