const express = require('express');
const { Pool } = require('pg');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();
const pool = new Pool({
  host: '127.0.0.1',
  port: process.env.DB,
  user: 'postgres',
  connectionTimeoutMillis: 2000,
  query_timeout: 2000,
});
pool.on('error', (error) => console.error('idle connection lost:', error.message));

async function announce(id, event) {
  const answer = await fetch(`http://127.0.0.1:${process.env.API}/records`, {
    method: 'POST',
    headers: { 'Idempotency-Key': id },
    body: JSON.stringify(event),
    signal: AbortSignal.timeout(2000),
  });
  await answer.text();
  if (!answer.ok) throw new Error(`chat answered ${answer.status}`);
}

app.post('/webhooks', express.json(), async (req, res) => {
  const id = req.get('X-Delivery');
  const { rowCount } = await pool.query('select from deliveries where id = $1', [id]);
  if (rowCount) return res.json({ state: 'duplicate' });
  const remember = () => pool.query('insert into deliveries values ($1) on conflict do nothing', [id]);
  if (!FIXED) await remember();
  await announce(id, req.body);
  if (FIXED) await remember();
  res.json({ state: 'handled' });
});

serve(app);
