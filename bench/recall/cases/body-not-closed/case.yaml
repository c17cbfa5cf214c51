set: new
language: go
weakness: The body of an error response is never closed, so its socket stays open.
source: https://github.com/golang/groupcache/pull/13
confirmed: 20 sockets are open 10 s after 20 errors of rates. When fixed, none.
kinds: [leak]
service: web
start:
  web: $BUILD/shop
