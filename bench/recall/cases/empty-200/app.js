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

async function products() {
  try {
    return (await pool.query('select name from products')).rows;
  } catch (error) {
    if (FIXED) throw error;
    return []; // An outage now looks like a shop without products.
  }
}

app.get('/products', async (req, res) => res.json(await products()));

serve(app);
