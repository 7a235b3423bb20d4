/** An API server with a port in its own process, so that a test can measure its memory and file descriptors. */
import { listenLocally, testPki } from "../integration/apiserver/certificates.ts";
import { startServer } from "../integration/apiserver/harness.ts";

const api = await startServer();
const listener = await listenLocally(api);
const pki = await testPki();
console.log(JSON.stringify({ port: listener.port, pki }));
