set: new
language: go
weakness: A background goroutine uses the nil response of a failed request.
source: https://github.com/russellcardullo/go-pingdom/pull/5
confirmed: Exit status 2 with rates stopped. When fixed, it runs on.
kinds: [crash]
service: web
start:
  web: $BUILD/shop
