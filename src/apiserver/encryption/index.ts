export { Encryption, type EncryptionOptions, type EncryptionStatus } from "./encryption.ts";
export { EncryptionConfigurationError } from "./configuration.ts";
export type { KeyFile } from "./keys.ts";
export { checkReadable, isUnreadable, unreadableError } from "./unreadable.ts";
export { createDecryptionCheck } from "./decryption-check.ts";
export { keysWithoutCopy, recordKeysCopied, recordKeysExported, recordKeysNeeded } from "./key-copies.ts";
