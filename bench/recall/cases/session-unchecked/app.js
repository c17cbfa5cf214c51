const express = require('express');
const { randomUUID } = require('node:crypto');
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

async function authenticate(req, res, next) {
  const token = req.get('Authorization')?.replace('Bearer ', '');
  try {
    [req.user] = (await pool.query('select name from sessions where token = $1', [token])).rows;
  } catch (error) {
    if (FIXED) throw error;
    console.error('session lookup:', error.message);
  }
  if (req.user) next();
  else res.status(401).json({ error: 'Please log in.' });
}

app.post('/login', express.json(), async (req, res) => {
  const token = randomUUID();
  await pool.query('insert into sessions values ($1, $2)', [token, req.body.user]);
  res.json({ token });
});

app.get('/account', authenticate, (req, res) => res.json(req.user));

serve(app);
