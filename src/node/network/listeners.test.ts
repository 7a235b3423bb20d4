import { expect, test } from "bun:test";
import { parseListeners } from "./listeners.ts";

test("parses the kernel's socket tables", () => {
  const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:0947 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0 0 10 0
   1: 0A0200C0:192B 0A0200C0:B004 01 00000000:00000000 00:00000000 00000000     0        0 2 1 0 100 0 0 10 0`;
  expect(parseListeners("tcp", table)).toEqual([{ address: "127.0.0.1", port: 2375, inode: 1 }]);
  const table6 = `  sl  local_address                         remote_address                        st
   0: 00000000000000000000000000000000:0016 00000000000000000000000000000000:0000 0A
   1: 0000000000000000FFFF00000100007F:0017 00000000000000000000000000000000:0000 0A
   2: 00000000000000000000000001000000:0018 00000000000000000000000000000000:0000 0A`;
  expect(parseListeners("tcp", table6)).toEqual([
    { address: "::", port: 22 },
    { address: "127.0.0.1", port: 23 },
    { address: "::1", port: 24 },
  ]);
});
