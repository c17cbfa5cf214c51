set: first
language: node
weakness: A rejected promise stays in the cache for 30 s.
source: https://github.com/CleverCloud/clever-client.js/issues/226
confirmed: Still 503 twelve seconds after rates is well. Not so when fixed.
kinds: [slow-recovery]
service: web
start:
  web: node app.js
libraries: [express@5.1.0, pg@8.16.0, lru-cache@10.4.3]
