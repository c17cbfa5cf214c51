set: new
language: php
weakness: The page for a database error has status 200.
source: https://github.com/idno/idno/pull/1050
confirmed: With Redis stopped, the error page has status 200. When fixed, 503.
kinds: [wrong-answer]
service: web
start:
  web: bash serve.sh $WEB
