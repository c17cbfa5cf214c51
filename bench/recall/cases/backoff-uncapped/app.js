const express = require('express');
const Redis = require('ioredis');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();
const redis = new Redis(Number(process.env.REDIS), '127.0.0.1', {
  connectTimeout: 1000,
  socketTimeout: 1000,
  commandTimeout: 2000,
  retryStrategy: (attempt) => Math.min(250 * 2 ** attempt, FIXED ? 500 : Infinity),
});
redis.on('error', (error) => console.error('redis:', error.message));

app.get('/cart', (req, res, next) => redis.llen('cart').then((items) => res.json({ user: 'anna', items }), next));

serve(app);
