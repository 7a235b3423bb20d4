/**
 * CIFS volumes. They are `flexVolume`s, because Pod Security treats those like `nfs` volumes. The option `source` is
 * `//SERVER/SHARE[/PATH]`, and the entry `options` of the volume's Secret is as for `mount -o`.
 */

export const cifsDriver = "kubun.dev/cifs";

export const cifsSourcePattern = /^\/\/([\w.-]+|\[[\da-f:]+\])(\/[^/\\,\p{Cc}][^\\,\p{Cc}]*)$/iu;

/** Omits the options that use the node's own credentials, or that lead to another server. */
const permittedOption = new RegExp(
  `^(${[
    "(addr|ip|user(name)?|dom(ain)?|workgroup)=[^,]*",
    "pass(word)?=.*",
    "(vers|port|uid|gid|file_mode|dir_mode|iocharset|cache|[rwb]size|actimeo|echo_interval)=[\\w.-]+",
    "sec=(none|ntlmv2i?|ntlmsspi?)",
    "(no)?(brl|perm|serverino|unix|forceuid|forcegid|exec|mapchars|mapposix|case|strictsync|atime)",
    "r[ow]|guest|hard|soft|seal|mfsymlinks|nolease|nosuid|nodev|relatime",
  ].join("|")})$`,
);

/**
 * Splits the options as the kernel does, where two commas in a password stand for one. Returns a message if one is not
 * permitted. It quotes none of them, because any may be the rest of a password.
 */
export function parseCifsOptions(text: string): readonly string[] | string {
  const options = text.match(/(?<=^|,)pass(?:word)?=(?:[^,]|,,)*|[^,]+/g) ?? [];
  const index = options.findIndex((each) => !permittedOption.test(each) || /\p{Cc}/u.test(each));
  return index < 0
    ? options
    : `the mount option number ${index + 1} is not supported (docs/guides/network-storage.md); in a password, write a comma twice`;
}
