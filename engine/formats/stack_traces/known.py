"""The packages that are never an application: servers and frameworks, which call it, and libraries, which it calls."""

import re
from typing import NamedTuple


class Known(NamedTuple):
    servers: re.Pattern[str]
    libraries: re.Pattern[str]

    def has(self, package: str) -> bool:
        return bool(self.servers.match(package) or self.libraries.match(package))


def _compile_names(servers: str, libraries: str) -> Known:
    """Compiles the names to patterns. `django` also matches plug-ins such as `django_redis`."""
    names = ("|".join(map(re.escape, words.split())) for words in (servers, libraries))
    return Known(*(re.compile(rf"@?(?:{each})(?:$|[-_./])") for each in names))


PYTHON = _compile_names(
    """aiohttp arq bottle celery channels cheroot cherrypy daphne django dramatiq falcon fastapi faststream flask
    granian gunicorn huey hypercorn litestar pyramid quart rest_framework rq sanic starlette streamlit taskiq tornado
    twisted uvicorn uwsgi waitress werkzeug
    coverage ddtrace debugpy hatch newrelic opentelemetry pdm pip pipenv poetry pytest sentry_sdk supervisor uv
    watchdog watchfiles""",
    """aio_pika aiokafka aiomysql aiormq aiosqlite amqp anyio apscheduler asgiref asyncmy asyncpg backoff billiard
    boto3 botocore click confluent_kafka corsheaders elastic elasticsearch eventlet gevent google greenlet grpc h11
    httpcore httpx jinja2 kafka kombu motor mysql MySQLdb opensearchpy peewee pg8000 pika psycopg psycopg2 pydantic
    pymemcache pymongo pymysql redis requests sqlalchemy sqlmodel tenacity trio typer urllib3 uvloop valkey vine
    websockets whitenoise wrapt""",
)
NODE = _compile_names(
    """adonisjs apollo bull bullmq connect express fastify feathersjs graphql hapi hono koa loopback medusajs nestjs
    next nuxt remix-run restify router socket.io strapi sveltejs trpc
    babel concurrently corepack cross-env dd-trace dotenv dotenvx forever jest newrelic nodemon npm npx nx
    opentelemetry pm2 PM2 pnpm sentry swc ts-node tsx turbo vite vitest yarn""",
    """amqplib async aws-sdk axios bluebird body-parser cors drizzle-orm elastic follow-redirects generic-pool got
    grpc ioredis kafkajs knex lodash mariadb mikro-orm mongodb mongoose mysql mysql2 nats node-fetch nodemailer pg
    pino postgres prisma redis request rxjs sequelize smithy superagent tarn tslib typeorm undici winston ws""",
)
RUBY = _compile_names(
    """actioncable actionpack activejob delayed_job falcon good_job grape hanami passenger pitchfork puma rack rackup
    rails railties resque roda sidekiq sinatra solid_queue thin unicorn warden webrick
    bootsnap bundle bundler datadog ddtrace foreman newrelic opentelemetry rake sentry spring thor zeitwerk""",
    """actionmailer actionview activemodel activerecord activestorage activesupport async aws bunny concurrent
    connection_pool dalli devise ethon eventmachine excon faraday hiredis http httparty httpclient i18n json logger
    mail mongo mongoid monitor mysql2 net nio4r openssl pg redis request_store rest-client sequel sqlite3 tilt
    timeout trilogy typhoeus""",
)
JAVA = _compile_names(
    """com.sun.net.httpserver java.lang.reflect javax.servlet jakarta.servlet akka play winstone weblogic fish.payara
    com.linecorp.armeria io.dropwizard io.helidon io.javalin io.ktor io.micronaut io.quarkus io.undertow io.vertx
    org.apache.catalina org.apache.coyote org.apache.cxf org.apache.felix org.apache.karaf org.apache.pekko
    org.apache.struts2 org.apache.tomcat org.apache.wicket org.eclipse.jetty org.glassfish org.jboss org.quartz
    org.springframework.web org.wildfly""",
    """java javax jdk sun com.sun jakarta kotlin kotlinx scala clojure groovy org.codehaus org.jruby
    bitronix com.arjuna com.atomikos com.hazelcast com.p6spy org.apache.activemq org.ehcache org.jgroups
    ch.qos com.amazonaws com.azure com.codahale com.datastax com.fasterxml com.github.benmanes com.google.common
    com.google.inject com.mchange com.microsoft.sqlserver com.mongodb com.mysql com.netflix.hystrix com.rabbitmq
    com.zaxxer co.elastic dev.failsafe feign io.agroal io.github.resilience4j io.grpc io.lettuce io.micrometer
    io.nats io.netty io.opentelemetry io.r2dbc io.reactivex io.sentry io.smallrye liquibase net.bytebuddy okhttp3
    okio oracle org.apache.commons org.apache.hc org.apache.http org.apache.ibatis org.apache.kafka
    org.apache.logging org.apache.shiro org.apache.zookeeper org.aspectj org.eclipse.persistence
    org.elasticsearch.client org.flywaydb org.h2 org.hibernate org.infinispan org.jdbi org.jooq org.mariadb
    org.mybatis org.opensearch.client org.postgresql org.redisson org.slf4j org.springframework org.xnio picocli
    reactor redis.clients retrofit2 software.amazon""",
)
