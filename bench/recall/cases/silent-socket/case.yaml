set: new
language: node
weakness: Commands time out, but ioredis keeps a connection that has gone silent.
source: https://github.com/redis/ioredis/issues/1771
confirmed: 6 of 6 requests fail after a relay has muted the open connection. When fixed, none.
kinds: [stale-connection]
service: web
start:
  web: node app.js
libraries: [express@4.21.2, axios@1.8.4, ioredis@5.6.1]
