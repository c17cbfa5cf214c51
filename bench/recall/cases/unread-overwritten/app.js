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

async function load(account) {
  try {
    const { rows } = await pool.query('select document from settings where account = $1', [account]);
    return rows[0]?.document ?? {};
  } catch (error) {
    if (FIXED) throw error;
    console.error('settings not readable:', error.message);
    return {};
  }
}

app.patch('/settings/:account', express.json(), async (req, res) => {
  const document = { ...(await load(req.params.account)), ...req.body };
  const statement = 'insert into settings values ($1, $2) on conflict (account) do update set document = $2';
  await pool.query(statement, [req.params.account, document]);
  res.sendStatus(204);
});

serve(app);
