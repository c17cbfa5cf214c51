set: new
language: php
weakness: An uncaught RedisException of the page cache fails the page.
source: https://github.com/pantheon-systems/wp-redis/issues/4
confirmed: 500 with the cache stopped. When fixed, 200 with the products.
kinds: [hard-dependency]
service: web
start:
  web: bash serve.sh $WEB
