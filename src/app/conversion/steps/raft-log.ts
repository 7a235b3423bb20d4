/** The Raft log and snapshot in `member/`. */
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { UnreadableFormatError, type World } from "#lib/base/index.ts";
import { makeDirectorySync, replaceFile } from "#lib/base/io.ts";
import { ByteWriter, createFileDisk, readFrame, readMember, rewriteMember, writeFrame } from "#store/member/index.ts";
import { convertValue, recordPrefix } from "../values.ts";

const headerFrame = { seed: 0, sequence: 0 };
const headerBytesMax = 4096;

export const isMemberFile = (name: string): boolean => /^[0-9a-f]{16}\.(log|snapshot|incoming)$/.test(name);

/**
 * Writes the converted copy of a replica. Only the records change here, because a server needs them to find its quorum.
 * Every entry keeps its index and its effect, so the servers can convert their replicas in any order.
 */
export async function convertReplica(
  world: World,
  { source, target, from }: { readonly source: string; readonly target: string; readonly from: number },
): Promise<void> {
  makeDirectorySync(target);
  const names = (await readdir(source)).filter(isMemberFile);
  if (names.length === 0) return;
  for (const name of names) await replaceFile(join(target, name), withNewHeader(join(source, name)));
  const copy = { disk: createFileDisk(), directory: target };
  const convert = (key: string, value: Uint8Array) =>
    key.startsWith(recordPrefix) ? convertValue(key, value, from) : value;
  await rewriteMember({ ...copy, world, convert });
  const { damage } = await readMember(copy);
  if (damage.length > 0) throw new Error(damage.join("; "));
}

/** Version 2 of the log only adds to version 1, and `rewriteMember` writes what it adds. */
async function* withNewHeader(path: string): AsyncIterable<Uint8Array> {
  await using file = await open(path);
  const { buffer, bytesRead } = await file.read(new Uint8Array(headerBytesMax), 0, headerBytesMax, 0);
  const frame = readFrame(buffer.subarray(0, bytesRead), 0, headerFrame);
  if (frame === undefined) throw new Error(`${path}: its header cannot be read`);
  const header = Buffer.from(frame.payload).toString();
  if (!header.startsWith('{"format":1,'))
    throw new UnreadableFormatError(`${path} was written by a build between two releases; use that build`);
  const writer = new ByteWriter();
  writeFrame(writer, headerFrame, (payload) => payload.raw(Buffer.from(header.replace("1", "2"))));
  yield writer.view();
  yield* file.createReadStream({ start: frame.end, autoClose: false });
}
