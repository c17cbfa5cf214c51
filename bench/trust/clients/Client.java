import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Scanner;

public class Client {
    public static void main(String[] arguments) throws InterruptedException {
        var client = HttpClient.newHttpClient();
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            var request = HttpRequest.newBuilder(URI.create(lines.nextLine())).build();
            try {
                var response = client.send(request, HttpResponse.BodyHandlers.ofString());
                System.out.println(response.statusCode() + " " + response.version());
            } catch (java.io.IOException error) {
                System.out.println(error.getClass().getSimpleName());
            }
        }
    }
}
