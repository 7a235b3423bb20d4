/** What CNI's DEL needs, in one file per sandbox. Plugins keep state across reboots, so the files are synced. */
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { formatVersions } from "#lib/base/index.ts";
import { replaceFile } from "#lib/base/io.ts";
import { decodeVersionedJson, type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import type { AttachRequest } from "../types.ts";
import { configListSchema } from "./config-list.ts";
import { cniResultSchema } from "./result.ts";

const cniAttachmentSchema = v.object({
  request: opaqueObject<AttachRequest>(),
  /** The configuration at the time of ADD. The file may have changed since. */
  list: configListSchema,
  /** Absent until ADD has succeeded. */
  result: v.optional(cniResultSchema),
  /** The host end of the pod's veth pair, if it has one. */
  device: v.optional(v.string()),
});
export type CniAttachment = Infer<typeof cniAttachmentSchema>;

export class CniAttachments {
  readonly #directory: string;
  readonly #bySandbox = new Map<string, CniAttachment>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  load(): void {
    this.#bySandbox.clear();
    for (const name of existsSync(this.#directory) ? readdirSync(this.#directory) : []) {
      const path = join(this.#directory, name);
      // Any other file is the temporary file of an interrupted write.
      if (!name.endsWith(".json")) rmSync(path);
      else {
        const attachment = decodeVersionedJson("cniAttachment", cniAttachmentSchema, readFileSync(path), path);
        this.#bySandbox.set(attachment.request.sandboxId, attachment);
      }
    }
  }

  get(sandboxId: string): CniAttachment | undefined {
    return this.#bySandbox.get(sandboxId);
  }

  sandboxIds(): readonly string[] {
    return [...this.#bySandbox.keys()];
  }

  pathOf(sandboxId: string): string {
    return join(this.#directory, `${sandboxId}.json`);
  }

  async save(attachment: CniAttachment): Promise<void> {
    const { sandboxId } = attachment.request;
    await replaceFile(
      this.pathOf(sandboxId),
      JSON.stringify({ version: formatVersions.cniAttachment.writes, ...attachment }),
    );
    this.#bySandbox.set(sandboxId, attachment);
  }

  /** Needs no sync, because DEL may be repeated. */
  remove(sandboxId: string): void {
    rmSync(this.pathOf(sandboxId), { force: true });
    this.#bySandbox.delete(sandboxId);
  }
}
