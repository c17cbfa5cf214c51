// Has no timeout.
const express = require("express");
const pg = require("pg");
const pool = new pg.Pool({ host: "127.0.0.1", port: process.argv[3], user: "postgres" });
pool.on("error", console.error);

const app = express();
app.get("/", (request, response) => response.end());
app.get("/product", async (request, response) => {
  response.json((await pool.query("SELECT 1")).rows);
});
app.listen(process.argv[2], "127.0.0.1");
