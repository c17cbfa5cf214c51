import java.net.URI;
import java.net.http.*;

/** Uses the default timeouts. */
public class WithHttpClient {
    public static void main(String[] arguments) throws Exception {
        var client = HttpClient.newHttpClient();
        Server.serve(arguments[0], () -> {
            var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + arguments[1])).build();
            return client.send(request, HttpResponse.BodyHandlers.ofString());
        });
    }
}
