// Calls RATES without handling its errors, so the process exits when RATES is down.
import { createServer } from "node:http";

createServer(async (request, response) => {
  if (request.url === "/price") {
    const rates = await fetch(`http://${process.env.RATES}/`, { method: "HEAD" }); // the location
    response.statusCode = rates.status;
  }
  response.end("ok");
}).listen(process.argv[3], process.argv[2]);
