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
pool.on('connect', (client) => client.on('error', () => {}));

async function fetchRate() {
  const answer = await fetch(`http://127.0.0.1:${process.env.API}/rate`, { signal: AbortSignal.timeout(1500) });
  if (!answer.ok) throw new Error(`rates answered ${answer.status}`);
  return (await answer.json()).rate;
}

app.get('/prices', async (req, res) => {
  const client = await pool.connect();
  try {
    const { rows } = await client.query('select name from products');
    const rate = await fetchRate();
    client.release();
    res.json({ rows, rate });
  } catch (error) {
    if (FIXED) client.release(true); // The weak form loses one of its 10 connections here.
    throw error;
  }
});

serve(app);
