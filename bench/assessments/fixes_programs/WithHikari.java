import com.zaxxer.hikari.HikariDataSource;

/** Uses the default timeouts. */
public class WithHikari {
    public static void main(String[] arguments) throws Exception {
        var pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:postgresql://127.0.0.1:" + arguments[1] + "/postgres?user=postgres");
        Server.serve(arguments[0], () -> {
            try (var connection = pool.getConnection(); var statement = connection.createStatement()) {
                return statement.execute("SELECT 1");
            }
        });
    }
}
