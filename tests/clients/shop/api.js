// node api.js HOST:PORT
const { createHash } = require("node:crypto");
const http = require("node:http");
const { json } = require("node:stream/consumers");
const { setTimeout: sleep } = require("node:timers/promises");
const stores = require("./stores");

const { env, weak, log, query, TIMEOUT, OPTIONAL_TIMEOUT } = stores;
const cache = stores.cache();
const queue = stores.queue("api", {
  commandTimeout: TIMEOUT,
  socketTimeout: TIMEOUT,
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
});
const token = createHash("sha256").update(env.CUSTOMER_PASSWORD).digest("hex");

function optional(promise, fallback) {
  return weak.has("hard-dependency") ? promise : promise.catch(() => fallback);
}

async function call(url, timeout, options) {
  const response = await fetch(url, { ...options, signal: timeout ? AbortSignal.timeout(timeout) : null });
  if (!response.ok) throw new Error(`${url} answered ${response.status}`);
  return response.json();
}

async function retried(attempts, backoff, attempt) {
  for (let left = attempts - 1; ; left--) {
    try {
      return await attempt();
    } catch (error) {
      if (!left) throw error;
      if (backoff) await sleep(backoff);
    }
  }
}

async function products() {
  const kept = await optional(cache.get("products"), null);
  if (kept) return JSON.parse(kept);
  const rows = await query("SELECT id, name, price FROM products ORDER BY id");
  await optional(cache.set("products", JSON.stringify(rows), "EX", 1));
  return rows;
}

function recommendations() {
  const ask = () => call(`${env.RECOMMENDATIONS}/recommendations`, weak.has("no-timeout") ? 0 : OPTIONAL_TIMEOUT);
  return optional(retried(weak.has("retry-storm") ? 16 : 1, 0, ask), []);
}

function charge(ref, amount) {
  const headers = weak.has("duplicate-effect") ? {} : { "Idempotency-Key": ref };
  const request = { method: "POST", headers, body: JSON.stringify({ ref, amount }) };
  return retried(2, 100, () => call(`${env.PAYMENTS}/charges`, TIMEOUT, request));
}

async function addJob(ref) {
  if (weak.has("lost-writes")) return void queue.lpush("mails", ref).catch(log);
  const [, replicas] = await Promise.all([queue.lpush("mails", ref), queue.wait(1, TIMEOUT / 2)]);
  if (!replicas) throw new Error("no replica of the queue confirmed the job");
}

async function order({ item, ref }) {
  const { price } = (await products()).find((product) => product.id === item);
  const [{ number }] = await query(
    "INSERT INTO orders (ref, product) VALUES ($1, $2)" +
      " ON CONFLICT (ref) DO UPDATE SET ref = excluded.ref RETURNING number",
    [ref, item],
  );
  await charge(ref, price);
  await addJob(ref);
  await query("UPDATE orders SET price = $1 WHERE number = $2", [price, number]);
  return { id: Number(number), ref };
}

async function answer(request) {
  const [, page, id] = request.url.split("/");
  if (page === "alive") return [200, "alive"];
  if (page === "health") return [200, weak.has("blind-health-check") || (await query("SELECT 1"))];
  if (page === "home") return [200, { products: await products(), recommended: await recommendations() }];
  if (page === "ledger") return [200, await query("SELECT ref FROM orders")];
  if (page === "login") {
    return (await json(request)).password === env.CUSTOMER_PASSWORD ? [200, { token }] : [401, "wrong password"];
  }
  if (page !== "orders") return [404, "there is nothing here"];
  if (request.headers.authorization !== `Bearer ${token}`) return [401, "log in first"];
  if (request.method === "POST") return [201, await order(await json(request))];
  const [found] = await query("SELECT ref FROM orders WHERE number = $1", [id]);
  return found ? [200, found] : [404, "no such order"];
}

const server = http.createServer(async (request, response) => {
  const [status, body] = await answer(request).catch((error) => [500, error.message]);
  response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
});
const [host, port] = process.argv[2].split(":");
queue.once("ready", () => server.listen(port, host));
