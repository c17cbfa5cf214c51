set: new
language: go
weakness: http.DefaultClient has no timeout.
source: https://github.com/google/safebrowsing/issues/35
confirmed: With rates paused, no answer in 35 s. When fixed, 503 after 2 s.
kinds: [no-timeout]
service: web
start:
  web: $BUILD/shop
