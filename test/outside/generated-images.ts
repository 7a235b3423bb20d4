/** Generates images that are odd but valid, and some that are broken. Names are Latin-1 strings of their bytes. */
import { constants, zstdCompressSync } from "node:zlib";
import type { SeededRandom as Random } from "#lab/sim/random.ts";
import { buildImage, type Bytes, manifestOf, sha256 } from "../support/registry.ts";

interface Entry {
  readonly name: string;
  readonly flag: string;
  readonly link?: string;
  readonly content?: Buffer;
  readonly pax?: readonly (readonly [string, string])[];
}

const bytesOf = (text: string) => Buffer.from(text, "latin1");
const padded = (bytes: Buffer) => Buffer.concat([bytes, Buffer.alloc(-bytes.length & 511)]);
const utf8 = Buffer.from("é한").toString("latin1");
const directories = ["a", "a/b", "c d", `${"long".repeat(30)}`, utf8, `${utf8}/x`];
const files = ["f", "g", "caf\xe9", "caf\xe8", utf8, "n".repeat(200), "new\nline", "\xef\xbb\xbfmark"];

function header(random: Random, { name, flag, link = "", content }: Entry): Buffer {
  const block = Buffer.alloc(512);
  const octal = (at: number, length: number, value: number) =>
    block.write(value.toString(8).padStart(length - 1, "0"), at);
  block.write(name, 0, 100, "latin1");
  octal(100, 8, random.pick([0o644, 0o755, 0o4755, 0o1777, 0o600, 0]));
  octal(108, 8, random.pick([0, 1000, 2_000_000]));
  octal(116, 8, random.pick([0, 50]));
  octal(124, 12, content?.length ?? 0);
  octal(136, 12, random.pick([0, 1_700_000_000]));
  block.write(flag, 156);
  block.write(link, 157, 100, "latin1");
  block.write("ustar\x0000", 257);
  octal(329, 8, 1);
  octal(337, 8, 3);
  block.fill(" ", 148, 156);
  // Old tars sum signed bytes.
  const view = random.integer(10) === 0 ? new Int8Array(block) : block;
  block.write(`${[...view].reduce((sum, byte) => sum + byte, 0).toString(8)}\0`.padStart(7, "0"), 148);
  return block;
}

function paxRecord([key, value]: readonly [string, string]): string {
  const rest = ` ${key}=${value}\n`;
  return `${rest.length + String(rest.length + String(rest.length).length).length}${rest}`;
}

function encode(random: Random, entry: Entry): Buffer {
  const plain = (each: Entry) => [header(random, each), padded(each.content ?? Buffer.alloc(0))];
  const extension = (flag: string, text: string) => plain({ name: "extension", flag, content: bytesOf(text) });
  const long = (["name", "link"] as const).filter((key) => (entry[key]?.length ?? 0) > 100);
  const isGnu = random.integer(2) === 0;
  const paths = isGnu ? [] : long.map((key) => [key === "name" ? "path" : "linkpath", entry[key]!] as const);
  const pax = [...paths, ...(entry.pax ?? [])];
  return Buffer.concat([
    ...(pax.length > 0 ? extension("x", pax.map(paxRecord).join("")) : []),
    ...(isGnu ? long.flatMap((key) => extension(key === "name" ? "L" : "K", `${entry[key]}\0`)) : []),
    ...plain(entry),
  ]);
}

/** `gone` collects the removed paths, because containerd 1.6 fails on an entry below one that lacks its parents. */
function generateLayer(random: Random, isFirst: boolean, gone: string[]): Bytes {
  const entries: Entry[] = [];
  /** A layer either removes a path or has entries for it. */
  const removed = isFirst ? [] : [random.pick(directories), `${random.pick(directories)}/${random.pick(files)}`];
  const isFree = (path: string) => !gone.some((each) => `${path}/`.startsWith(`${each}/`));
  const whiteouts = removed
    .filter(isFree)
    .filter((path, index) => random.integer(3) === 0 && !(index && path.startsWith(removed[0]!)));
  gone.push(...whiteouts);
  const regular = new Set<string>();
  for (let count = random.integer(12); count > 0; count--) {
    const directory = random.pick(directories);
    const path = `${directory}/${random.pick(files)}`;
    if (!isFree(path)) continue;
    const name = random.pick(["", "", "./", "/", "a/../", ".//"]) + path;
    const content = bytesOf(`${random.integer(1000)}`);
    const others = [...regular].filter((each) => each !== path);
    const sparse = [
      ["GNU.sparse.size", "9000"],
      ["GNU.sparse.numblocks", "1"],
    ] as const;
    const choices: Entry[] = [
      { name, flag: random.pick(["0", "\0"]), content },
      { name, flag: "0", content, pax: [["SCHILY.xattr.user.note", "\xff\x01"]] },
      { name, flag: "0", content, pax: [["uid", random.pick(["", "70000"])]] },
      { name, flag: "0", content, pax: [...sparse, ["GNU.sparse.map", `5000,${content.length}`]] },
      {
        name,
        flag: "0",
        content,
        pax: [...sparse, ["GNU.sparse.offset", "4096"], ["GNU.sparse.numbytes", `${content.length}`]],
      },
      { name: `${directory}/`, flag: "5" },
      { name, flag: "2", link: random.pick([...files, "/etc/passwd", "../.."]) },
      { name, flag: random.pick(["3", "6"]) },
      { name: "global", flag: "g", content: bytesOf(paxRecord(["gid", "77"])) },
      ...(others.length > 0 ? [{ name, flag: "1", link: random.pick(others) }] : []),
      ...(isFirst ? [] : [{ name: `${directory}/.wh..wh..opq`, flag: "0" }]),
    ];
    const entry = random.pick(choices);
    if (entry.name === name) regular[entry.content ? "add" : "delete"](path);
    entries.push(entry);
  }
  for (const path of whiteouts) entries.push({ name: path.replace(/[^/]*$/, ".wh.$&"), flag: "0" });
  if (random.integer(40) === 0) entries.push({ name: "dangling", flag: "1", link: "nowhere" });
  const end = Buffer.alloc(1024);
  const hidden = encode(random, { name: "after-the-end", flag: "0" });
  const tail = random.pick([[end], [end], entries.length > 0 ? [] : [end], [Buffer.alloc(10_240)], [end, hidden]]);
  return new Uint8Array(Buffer.concat([...entries.map((each) => encode(random, each)), ...tail]));
}

const halves = (tar: Bytes) => [tar.subarray(0, tar.length >> 1), tar.subarray(tar.length >> 1)];

/** Declares a window of 512 MiB, as `zstd --long=29` does for a stream of unknown size. */
function withLargeWindow(tar: Bytes): Uint8Array {
  const frame = zstdCompressSync(tar, { params: { [constants.ZSTD_c_contentSizeFlag]: 0 } });
  frame[5] = (29 - 10) << 3;
  return frame;
}

const compressions: readonly (readonly [suffix: string, compress: (tar: Bytes) => Uint8Array])[] = [
  ["", (tar) => tar],
  ["+gzip", (tar) => Bun.gzipSync(tar)],
  ["+gzip", (tar) => Buffer.concat(halves(tar).map((each) => Bun.gzipSync(each)))],
  ["+zstd", (tar) => Buffer.concat(halves(tar).map((each) => zstdCompressSync(each)))],
  ["+zstd", withLargeWindow],
];

const own = process.arch === "x64" ? "amd64" : "arm64";
const platforms = [
  ...[own, own, `${own}/v9`, own === "amd64" ? "386" : "arm/v7", "s390x"].map((each) => `linux/${each}`),
  `windows/${own}`,
  "unknown/unknown",
  undefined,
];

export interface Blob {
  readonly body: string | Uint8Array;
  readonly type?: string;
}

/** Adds the image `name:1` to a registry's content. */
export function generateImage(random: Random, name: string, content: Map<string, Blob>): void {
  const put = (kind: string, body: Blob["body"], type = "") =>
    content.set(`/v2/${name}/${kind}/${sha256(body)}`, { body, type });
  const document = (body: string) => {
    const { mediaType } = JSON.parse(body) as { mediaType: string };
    put("manifests", body, mediaType);
    return { body, type: mediaType };
  };
  function manifest() {
    const [suffix, compress] = random.pick(compressions);
    const gone: string[] = [];
    const tars = Array.from({ length: 1 + random.integer(3) }, (_, index) => generateLayer(random, index === 0, gone));
    const image = buildImage(tars, (tar) => new Uint8Array(compress(tar)));
    put("blobs", image.config);
    for (const { compressed } of image.layers) put("blobs", compressed);
    return document(manifestOf(image, `application/vnd.oci.image.layer.v1.tar${suffix}`));
  }
  function index(depth: number) {
    const manifests = Array.from({ length: 1 + random.integer(4) }, () => {
      const { body, type } = depth === 0 && random.integer(8) === 0 ? index(1) : manifest();
      const [os, architecture, variant] = random.pick(platforms)?.split("/") ?? [];
      return {
        mediaType: type,
        digest: sha256(body),
        size: body.length,
        platform: os && { os, architecture, variant },
      };
    }) as object[];
    return document(
      JSON.stringify({ schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json", manifests }),
    );
  }
  content.set(`/v2/${name}/manifests/1`, random.integer(2) === 0 ? manifest() : index(0));
}
