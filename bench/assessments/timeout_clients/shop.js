// A shop for bench.timeouts. Arguments: its port, the dependency's, connect and read timeout.
const [port, to, connect, read] = process.argv.slice(2).map(Number);
new Headers(); // loads Node's own undici, which does not export its Agent
const Agent = globalThis[Symbol.for("undici.globalDispatcher.1")].constructor;
const dispatcher = new Agent({ connect: { timeout: connect * 1000 } });

require("node:http").createServer(async (request, response) => {
  const began = performance.now();
  try {
    if (request.url === "/product") {
      const signal = read ? AbortSignal.timeout(read * 1000) : undefined;
      await (await fetch(`http://127.0.0.1:${to}/`, { dispatcher, signal })).text();
    }
  } catch {
    console.log((performance.now() - began) / 1000);
  }
  response.end();
}).listen(port, "127.0.0.1");
