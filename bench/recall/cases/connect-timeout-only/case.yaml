set: new
language: php
weakness: curl has a connect timeout, but no CURLOPT_TIMEOUT.
source: https://github.com/cosenary/Instagram-PHP-API/pull/83
confirmed: With rates paused, no answer in 35 s. When fixed, 503 after 2 s.
kinds: [no-timeout]
service: web
start:
  web: bash serve.sh $WEB
