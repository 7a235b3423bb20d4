/** A patch that is malformed (400) or cannot be applied to the object (422). */
export class PatchError extends Error {
  override readonly name = "PatchError";
  readonly code: 400 | 422;
  constructor(code: 400 | 422, message: string) {
    super(message);
    this.code = code;
  }
}

/** A `test` operation of a JSON patch failed: the patch is not meant for this object. */
export class PatchTestError extends PatchError {}
