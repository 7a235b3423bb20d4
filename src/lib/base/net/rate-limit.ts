/** Recognizes a registry's rate limit in the error of a pull, whichever runtime reports it. No image name can match. */
export const isRegistryRateLimit = (message = ""): boolean => /toomanyrequests: | 429\b(?![./:])/.test(message);
