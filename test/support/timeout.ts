/** The timeout of every test and hook. It only guards against hangs, so it must suffice on a slow and busy machine. */
export const testMsMax = 900_000;
