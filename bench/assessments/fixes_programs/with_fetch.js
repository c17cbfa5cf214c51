// Calls without a timeout.
const express = require("express");
const url = `http://127.0.0.1:${process.argv[3]}/`;

const app = express();
app.get("/", (request, response) => response.end());
app.get("/product", async (request, response) => {
  const ratings = await fetch(url);
  response.send(await ratings.text());
});
app.listen(process.argv[2], "127.0.0.1");
