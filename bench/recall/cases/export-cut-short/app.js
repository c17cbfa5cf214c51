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

const PAGE = 100;

async function page(after) {
  return (await pool.query('select id, name from customers where id > $1 order by id limit $2', [after, PAGE])).rows;
}

app.get('/customers.csv', async (req, res) => {
  let rows = await page(0);
  res.type('csv').write('id,name\n');
  try {
    for (;;) {
      res.write(rows.map(({ id, name }) => `${id},${name}\n`).join(''));
      if (rows.length < PAGE) break;
      rows = await page(rows.at(-1).id);
    }
  } catch (error) {
    console.error('export failed:', error.message);
    if (FIXED) return res.destroy(); // Without the last chunk, the client knows that the file is incomplete.
  }
  res.end();
});

serve(app);
