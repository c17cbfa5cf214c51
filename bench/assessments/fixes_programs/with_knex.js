// Queries without a timeout.
const knex = require("knex")({
  client: "pg",
  connection: { host: "127.0.0.1", port: process.argv[3], user: "postgres" },
});
const app = require("express")();

app.get("/", (request, response) => response.send("ok"));
app.get("/product", async (request, response) => response.json(await knex.select(1)));
app.listen(process.argv[2], "127.0.0.1");
