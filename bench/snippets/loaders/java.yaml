file: Load.java
frame: |
  import com.zaxxer.hikari.*;
  import java.io.*;
  import java.net.*;
  import java.net.http.*;
  import java.time.Duration;
  import java.util.*;
  import org.apache.kafka.clients.producer.*;
  import org.apache.kafka.common.serialization.*;
  import org.springframework.boot.context.properties.bind.*;
  import org.springframework.boot.context.properties.source.*;
  import org.springframework.dao.*;
  import org.springframework.kafka.core.*;
  import org.springframework.kafka.listener.*;
  import org.springframework.util.backoff.*;

  @org.springframework.boot.autoconfigure.EnableAutoConfiguration
  @org.springframework.boot.persistence.autoconfigure.EntityScan("none")
  @SuppressWarnings({"removal", "unchecked"})
  public class Load {
    static final String OPEN = "127.0.0.1:" + System.getenv("PORT"), CLOSED = "127.0.0.1:" + System.getenv("CLOSED");

    static String jdbc(String address) { return "jdbc:" + System.getenv("DRIVER").replace("//", "//" + address); }

    static void check(boolean holds) { if (!holds) throw new AssertionError(); }

    // Unlike an application, this refuses an unknown property.
    static void bind(String prefix, Object target, String property) {
      var parts = (property.contains("=") ? property : property + "=1").split("=");
      var strict = new org.springframework.boot.context.properties.bind.handler.NoUnboundElementsBindHandler(BindHandler.DEFAULT);
      new Binder(new MapConfigurationPropertySource(Map.of(parts[0], parts[1]))).bind(prefix, Bindable.ofInstance(target), strict).get();
    }

    public static void main(String[] arguments) throws Exception {
      Thread.setDefaultUncaughtExceptionHandler((thread, error) -> { System.err.println(error); System.exit(1); });
  CODE
      System.exit(0);
    }
  }

loaders:
  - library: java.net.http
    code: |
      var client = HttpClient.newHttpClient();
      var request = HttpRequest.newBuilder(URI.create("http://" + OPEN))<<.>>;
      var body = HttpResponse.BodyHandlers.discarding();
      client.send(request.build(), body);
      try { client.send(request.uri(URI.create("http://" + CLOSED)).build(), body); check(false); } catch (<<catch>> expected) {}

  - library: HttpURLConnection
    code: |
      var connection = new URL("http://" + OPEN).openConnection();
      connection.<<set>>;
      connection.getInputStream();
      try { new URL("http://" + CLOSED).openStream(); check(false); } catch (<<catch>> expected) {}

  - library: JDBC
    kind: postgres
    driver: &postgres postgresql:///board?user=postgres
    code: |
      var connection = java.sql.DriverManager.getConnection(jdbc(OPEN) + "&<<socket>>");
      check(<<connection.>> && connection.getNetworkTimeout() == 3000);

  - &hikari
    library: HikariCP
    kind: postgres
    driver: *postgres
    code: |
      java.sql.DriverManager.getConnection(jdbc(OPEN));  // loading the driver may outlast the advised times
      var pool = new HikariDataSource();
      pool.setJdbcUrl(jdbc(OPEN) + "&<<socketTimeout=>>");
      pool.<<set>>;
      <<try >> { check(connection.getNetworkTimeout() == 3000); }
  - {<<: *hikari, kind: mariadb, driver: &mariadb "mariadb:///lab?user=root"}
  - {<<: *hikari, kind: mysql, driver: &mysql "mysql:///lab?user=root"}

  - &boot
    library: HikariCP in Spring Boot
    kind: postgres
    driver: *postgres
    code: |
      java.sql.DriverManager.getConnection(jdbc(OPEN));
      var pool = new HikariDataSource();
      pool.setJdbcUrl(jdbc(OPEN));
      bind("spring.datasource.hikari", pool, "<<spring.datasource.>>");
      bind("spring.flyway", new org.springframework.boot.flyway.autoconfigure.FlywayProperties(), "<<spring.flyway.>>");
      check(pool.getConnection().getNetworkTimeout() == 3000);
      var application = org.springframework.boot.SpringApplication.run(Load.class,
        "--<<spring.datasource.hikari.init>>",
        "--<<spring.jpa.>>",
        "--spring.datasource.url=" + jdbc(CLOSED), "--spring.datasource.hikari.connectionTimeout=250", "--spring.flyway.enabled=false",
        "--spring.data.jpa.repositories.enabled=false", "--spring.data.redis.repositories.enabled=false");
      var queries = new org.springframework.jdbc.core.JdbcTemplate(application.getBean(javax.sql.DataSource.class));
      try { queries.execute("SELECT 1"); check(false); } catch (DataAccessException expected) {}
      var transactions = application.getBean(org.springframework.transaction.PlatformTransactionManager.class);
      try { transactions.getTransaction(null); check(false); } catch (org.springframework.transaction.TransactionException expected) {}
  - {<<: *boot, kind: mariadb, driver: *mariadb}
  - {<<: *boot, kind: mysql, driver: *mysql}

  - library: Spring Data Redis
    kind: redis
    code: |
      bind("spring.data.redis", new org.springframework.boot.data.redis.autoconfigure.DataRedisProperties(), "<<spring>>");
      var factory = new org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory("127.0.0.1", Integer.parseInt(System.getenv("CLOSED")));
      factory.start();
      try { factory.getConnection().ping(); check(false); } catch (<<catch>> expected) {}

  - library: Kafka's Java client
    kind: kafka
    code: |
      var settings = new Properties();
      settings.put("bootstrap.servers", OPEN);
      settings.load(new StringReader("<<acks>>"));
      settings.load(new StringReader("<<delivery>>"));
      settings.load(new StringReader("<<request>>"));
      settings.load(new StringReader("<<max>>"));
      check(ProducerConfig.configNames().containsAll(settings.keySet()));
      new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()).send(new ProducerRecord<>("orders", "one"));

  - library: Spring for Apache Kafka
    kind: kafka
    code: |
      var kafka = new org.springframework.boot.kafka.autoconfigure.KafkaProperties();
      kafka.setBootstrapServers(List.of(OPEN));
      org.apache.kafka.clients.admin.Admin.create(kafka.buildAdminProperties())
        .createTopics(List.of(new org.apache.kafka.clients.admin.NewTopic("events", 1, (short) 1))).all().get();
      // The first record of a new broker takes longer than the advised times.
      new KafkaProducer<>(kafka.buildProducerProperties()).send(new ProducerRecord<>("events", "one")).get();
      bind("spring.kafka", kafka, "<<spring>>");
      check(ProducerConfig.configNames().containsAll(kafka.buildProducerProperties().keySet()));
      new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(kafka.buildProducerProperties())).send("events", "two").join();

  - library: Spring for Apache Kafka
    kind: worker
    code: |
      bind("spring.kafka", new org.springframework.boot.kafka.autoconfigure.KafkaProperties(), "<<spring>>");
      <<new >>.addNotRetryableExceptions(IllegalArgumentException.class);
      ((org.springframework.kafka.support.Acknowledgment) () -> {}).acknowledge();

  - library: kafka
    kind: kafka
    code: |
      var settings = new Properties();
      settings.put("bootstrap.servers", OPEN);
      settings.load(new StringReader("<<acks>>"));
      new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      var topic = new Properties();
      topic.load(new StringReader("<<min.>>"));
      topic.load(new StringReader("<<unclean.>>"));
      org.apache.kafka.clients.admin.Admin.create(settings)
        .createTopics(List.of(new org.apache.kafka.clients.admin.NewTopic("safe", 1, (short) 1).configs((Map) topic))).all().get();

  - library: grpc-java
    kind: grpc
    recognized: true
    frame: |
      import io.grpc.*;
      import io.grpc.health.v1.*;
      import java.util.concurrent.TimeUnit;

      public class Load {
        public static void main(String[] arguments) {
      CODE
          System.exit(0);
        }
      }
    code: |
      var request = HealthCheckRequest.getDefaultInstance();
      var channel = ManagedChannelBuilder.forTarget("127.0.0.1:" + System.getenv("PORT")).usePlaintext()<<.keepAlive>>.build();
      HealthGrpc.newBlockingStub(channel)<<.with>>.check(request);
      <<channel.>>;
      var closed = ManagedChannelBuilder.forTarget("127.0.0.1:" + System.getenv("CLOSED")).usePlaintext().build();
      try { HealthGrpc.newBlockingStub(closed).check(request); System.exit(1); } catch (<<catch>> expected) {}
