// Does not listen for the errors of its connection.
const express = require("express");
const client = require("redis").createClient({ url: `redis://127.0.0.1:${process.argv[3]}` });
client.connect();

const app = express();
app.get("/", (request, response) => response.end());
app.get("/product", async (request, response) => {
  response.json(await client.incr("views"));
});
app.listen(process.argv[2], "127.0.0.1");
