import java.net.URI;

/** Uses the default timeouts. */
public class WithUrlConnection {
    public static void main(String[] arguments) throws Exception {
        var url = URI.create("http://127.0.0.1:" + arguments[1]).toURL();
        Server.serve(arguments[0], () -> {
            var connection = url.openConnection();
            try (var body = connection.getInputStream()) {
                return body.readAllBytes();
            }
        });
    }
}
