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

// Without a listener, the loss of an idle connection ends the process.
if (FIXED) pool.on('error', (error) => console.error('idle connection lost:', error.message));

app.get('/products', async (req, res) => {
  const { rows } = await pool.query('select name from products');
  res.json(rows);
});

serve(app);
