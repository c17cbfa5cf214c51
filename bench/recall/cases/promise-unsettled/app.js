const express = require('express');
const Redis = require('ioredis');
const { setTimeout: pause } = require('node:timers/promises');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();

function connect(commandTimeout) {
  const client = new Redis(Number(process.env.REDIS), '127.0.0.1', {
    autoResendUnfulfilledCommands: false,
    enableOfflineQueue: false,
    maxRetriesPerRequest: null,
    retryStrategy: (attempt) => Math.min(50 * attempt, 500) + 100 * Math.random(),
    connectTimeout: 2000,
    socketTimeout: 3000,
    commandTimeout,
  });
  return client.on('error', (error) => console.error('redis:', error.message));
}
const producer = connect(2000);
const consumer = connect(FIXED ? 3000 : undefined);

async function register(ref) {
  const answer = await fetch(`http://127.0.0.1:${process.env.API}/records`, {
    method: 'POST',
    headers: { 'Idempotency-Key': ref },
    body: JSON.stringify({ ref }),
    signal: AbortSignal.timeout(2000),
  });
  await answer.text();
  if (!answer.ok) throw new Error(`carrier answered ${answer.status}`);
}

async function work() {
  for (;;) {
    try {
      const ref = await consumer.brpoplpush('parcels', 'parcels', 1); // It stays queued until it is done.
      if (!ref) continue;
      await register(ref);
      await consumer.lrem('parcels', 0, ref);
    } catch (error) {
      console.error('worker:', error.message);
      await pause(1000 + 1000 * Math.random());
    }
  }
}

app.post('/parcels', express.json(), (req, res, next) =>
  producer.lpush('parcels', req.body.ref).then(() => res.sendStatus(202), next),
);

consumer.once('ready', work);
serve(app);
