set: new
language: java
weakness: HikariCP ends the application if the database is away at its start. No supervisor.
source: https://github.com/brettwooldridge/HikariCP/issues/1340
confirmed: Exit status 1 at a start without db. When fixed, 200 after db is back.
kinds: [start-order]
service: web
start:
  web: java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 com.shop.App
libraries: ['org.postgresql:postgresql:42.7.4', 'com.zaxxer:HikariCP:5.1.0', 'org.slf4j:slf4j-api:1.7.36', 'org.slf4j:slf4j-simple:1.7.36']
sql: create table products (name text); insert into products values ('tea'), ('rice')
