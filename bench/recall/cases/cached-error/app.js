const express = require('express');
const { LRUCache } = require('lru-cache');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();
const cache = new LRUCache({ max: 100, ttl: 30000 });

async function fetchRate() {
  const answer = await fetch(`http://127.0.0.1:${process.env.API}/rate`, { signal: AbortSignal.timeout(1500) });
  if (!answer.ok) throw new Error(`rates answered ${answer.status}`);
  return (await answer.json()).rate;
}

// Callers share one promise. The weak form also keeps a rejected one for 30 s.
function rate() {
  let promise = cache.get('rate');
  if (!promise) {
    promise = fetchRate();
    cache.set('rate', promise);
    if (FIXED) promise.catch(() => cache.delete('rate'));
  }
  return promise;
}

app.get('/price', async (req, res) => res.json({ price: 7 * (await rate()) }));

serve(app);
