/** A rule was violated. Finding these is the purpose of a simulation. */
export class InvariantViolation extends Error {
  override readonly name = "Violation";
}

export function assertInvariant(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new InvariantViolation(message());
}
