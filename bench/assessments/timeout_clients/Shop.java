import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.Executors;

/** A shop for bench.timeouts. Arguments: its port, the dependency's, connect and read timeout. */
public class Shop {
    public static void main(String[] arguments) throws IOException {
        int[] given = Arrays.stream(arguments).mapToInt(Integer::parseInt).toArray();
        var builder = HttpClient.newBuilder();
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + given[1]));
        if (given[2] > 0) builder.connectTimeout(Duration.ofSeconds(given[2]));
        if (given[3] > 0) request.timeout(Duration.ofSeconds(given[3]));
        var client = builder.build();
        var server = HttpServer.create(new InetSocketAddress("127.0.0.1", given[0]), 512);
        server.setExecutor(Executors.newCachedThreadPool());
        server.createContext("/", exchange -> {
            long began = System.nanoTime();
            try {
                if (exchange.getRequestURI().getPath().equals("/product")) {
                    client.send(request.build(), BodyHandlers.discarding());
                }
            } catch (IOException | InterruptedException error) {
                System.out.println((System.nanoTime() - began) / 1e9);
            }
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        server.start();
    }
}
