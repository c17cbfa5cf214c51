const express = require('express');
const Redis = require('ioredis');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();
const redis = new Redis(Number(process.env.REDIS), '127.0.0.1', {
  connectTimeout: 1000,
  socketTimeout: FIXED ? 1000 : undefined,
  commandTimeout: 2000,
  retryStrategy: () => 500,
});
redis.on('error', (error) => console.error('redis:', error.message));

app.get('/cart', (req, res, next) => redis.llen('cart').then((items) => res.json({ user: 'anna', items }), next));

serve(app);
