set: new
language: node
weakness: The delay between attempts to reconnect doubles without a limit.
source: https://github.com/redis/node-redis/issues/395
confirmed: After 33 s without Redis, errors go on for 30 s. When fixed, 200 within 0.3 s.
kinds: [slow-recovery]
service: web
start:
  web: node app.js
libraries: [express@4.21.2, axios@1.8.4, ioredis@5.6.1]
