// Logs each path, and echoes it without reading the request body.
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";

createServer(({ url }, response) => {
  appendFileSync(process.env.REQUEST_LOG, `${url}\n`);
  setTimeout(() => response.end(url), url.startsWith("/slow") ? 60 : 0);
}).listen(Number(process.argv[2]), "127.0.0.1");
