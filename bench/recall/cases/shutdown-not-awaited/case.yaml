set: new
language: go
weakness: main returns with ListenAndServe, before Shutdown has finished the open requests.
source: https://github.com/einride/cloudrunner-go/pull/799
confirmed: SIGTERM cuts off an open request. When fixed, it gets 200.
kinds: [unclean-shutdown]
service: web
start:
  web: $BUILD/shop
