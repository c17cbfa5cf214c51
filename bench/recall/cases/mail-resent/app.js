const express = require('express');
const { randomUUID } = require('node:crypto');
const { setTimeout: pause } = require('node:timers/promises');
const serve = require('./serve');

const FIXED = process.env.FIXED === '1';
const app = express();

function send(ref) {
  return fetch(`http://127.0.0.1:${process.env.API}/records`, {
    method: 'POST',
    headers: { 'Idempotency-Key': FIXED ? ref : randomUUID() },
    body: JSON.stringify({ ref }),
    signal: AbortSignal.timeout(1500),
  });
}

async function welcome(ref) {
  const answer = await send(ref).catch(() => pause(200 + 200 * Math.random()).then(() => send(ref)));
  await answer.text();
  if (!answer.ok) throw new Error(`mail answered ${answer.status}`);
}

app.post('/signups', express.json(), (req, res, next) => welcome(req.body.ref).then(() => res.sendStatus(201), next));

serve(app);
