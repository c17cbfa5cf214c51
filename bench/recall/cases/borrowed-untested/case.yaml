set: new
language: java
weakness: JedisPool lends connections without testOnBorrow.
source: https://github.com/spring-projects/spring-data-redis/issues/919
confirmed: The first request after a restart of Redis gets 503. When fixed, 200.
kinds: [stale-connection]
service: web
start:
  web: java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 com.shop.App
libraries: ['redis.clients:jedis:3.10.0', 'org.apache.commons:commons-pool2:2.11.1', 'org.slf4j:slf4j-api:1.7.36', 'org.slf4j:slf4j-simple:1.7.36']
