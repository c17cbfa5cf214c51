import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { createInterface } from 'node:readline';

// With the file of a CA as its argument, it trusts only that.
const ca = process.argv[2] && readFileSync(process.argv[2]);
const call = ca
  ? (url) => new Promise((done, fail) => get(url, { ca, agent: false }, (r) => done(r.resume().statusCode)).on('error', fail))
  : (url) => fetch(url).then(async (r) => (await r.text(), r.status));

for await (const url of createInterface({ input: process.stdin })) {
  console.log(await call(url).catch((error) => error.name));
}
