// As client.py, with HikariCP and the URLs of JDBC. A write is a prepared batch in a transaction, as Hibernate sends it.

import com.sun.net.httpserver.HttpServer;
import com.zaxxer.hikari.HikariDataSource;
import java.net.InetSocketAddress;
import java.sql.*;
import java.util.*;
import java.util.concurrent.*;

public class Client {
    static final int POOL = 4;
    static final long USUAL_LAG = 1_000_000_000L; // nanoseconds
    static final ConcurrentSkipListMap<Long, String> written = new ConcurrentSkipListMap<>();

    static HikariDataSource pool(String url) {
        var pool = new HikariDataSource();
        pool.setJdbcUrl(url);
        pool.setMaximumPoolSize(POOL);
        return pool;
    }

    static void write(HikariDataSource pool, String ref, int connections) throws SQLException {
        try (var db = pool.getConnection(); var insert = db.prepareStatement("INSERT INTO orders VALUES (?)")) {
            db.setAutoCommit(false);
            for (var value : List.of(ref, ref + "b")) {
                insert.setString(1, value);
                insert.addBatch();
            }
            insert.executeBatch();
            db.commit();
            if (connections > 1) write(pool, ref, connections - 1);
        }
    }

    static String handle(String path, HikariDataSource primary, HikariDataSource replica) throws SQLException {
        if (path.equals("/orders") || path.equals("/every-connection")) {
            var ref = UUID.randomUUID().toString();
            write(primary, ref, path.equals("/orders") ? 1 : POOL);
            written.put(System.nanoTime(), ref);
        }
        var old = written.floorEntry(System.nanoTime() - USUAL_LAG);
        if (!path.equals("/replica") || old == null) return "";
        try (var db = replica.getConnection(); var select = db.prepareStatement("SELECT 1 FROM orders WHERE ref = ?")) {
            select.setString(1, old.getValue());
            return select.executeQuery().next() ? "" : "stale";
        }
    }

    public static void main(String[] arguments) throws Exception {
        HikariDataSource primary = pool(arguments[1]), replica = pool(arguments[2]);
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])), 100);
        server.setExecutor(Executors.newCachedThreadPool());
        server.createContext("/", exchange -> {
            String error;
            try {
                error = handle(exchange.getRequestURI().getPath(), primary, replica);
            } catch (SQLException raised) {
                error = raised.getErrorCode() > 0 ? "" + raised.getErrorCode() : "" + raised.getSQLState();
            }
            if (!error.isEmpty()) System.out.println(error);
            exchange.sendResponseHeaders(error.isEmpty() ? 200 : 503, error.isEmpty() ? -1 : error.length());
            exchange.getResponseBody().write(error.getBytes());
            exchange.close();
        });
        server.start();
    }
}
