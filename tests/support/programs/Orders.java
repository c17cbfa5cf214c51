import java.sql.*;

/** Swallows the error of an INSERT inside a transaction, and prints the SQLSTATE of each step. */
public class Orders {
    public static void main(String[] urls) throws Exception {
        for (String url : urls) {
            try (Connection connection = DriverManager.getConnection(url)) {
                connection.setAutoCommit(false);
                PreparedStatement insert = connection.prepareStatement("INSERT INTO orders VALUES (?)");
                insert.setString(1, "java");
                for (int round = 0; round < 2; round++) {
                    run(insert);
                    run(connection.prepareStatement("SELECT 1"));
                    connection.rollback();
                }
                System.out.println();
            }
        }
    }

    static void run(PreparedStatement statement) {
        try {
            statement.execute();
            System.out.print("ok ");
        } catch (SQLException error) {
            System.out.print(error.getSQLState() + " ");
        }
    }
}
