/** The library for browsers reaches no drivers. */
export const connectGrpc = (): Promise<never> => Promise.reject(new Error("a browser has no sockets"));
