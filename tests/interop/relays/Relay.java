// SPDX-License-Identifier: Apache-2.0
// The relay for grpc-java; see ../interop_test.py.
import io.grpc.*;
import io.grpc.stub.ClientCalls;
import java.io.*;
import java.util.HexFormat;
import java.util.Objects;
import java.util.concurrent.TimeUnit;

public class Relay implements MethodDescriptor.Marshaller<String> {
  public InputStream stream(String hex) {
    return new ByteArrayInputStream(HexFormat.of().parseHex(hex.substring(1)));
  }

  public String parse(InputStream bytes) {
    try {
      return "x" + HexFormat.of().formatHex(bytes.readAllBytes());
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  static void main(String[] arguments) throws IOException {
    boolean hasTls = arguments.length > 1;
    var channel = Grpc.newChannelBuilder(arguments[0], hasTls
        ? TlsChannelCredentials.newBuilder().trustManager(new File(arguments[1])).build()
        : InsecureChannelCredentials.create()).build();
    var options = CallOptions.DEFAULT.withCompression(hasTls ? "gzip" : null);
    var reason = Metadata.Key.of("firn-reason", Metadata.ASCII_STRING_MARSHALLER);
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      var words = line.split(" ");
      var method = MethodDescriptor.newBuilder(new Relay(), new Relay())
          .setType(MethodDescriptor.MethodType.SERVER_STREAMING)
          .setFullMethodName(words[0].substring(1)).build();
      var call = channel.newCall(method, options.withDeadlineAfter(1, TimeUnit.MINUTES));
      try {
        var responses = ClientCalls.blockingServerStreamingCall(call, words[2]);
        for (int count = Integer.parseInt(words[1]); count > 0 && responses.hasNext(); count--) {
          IO.println(responses.next());
        }
        call.cancel("enough", null);
        IO.println(0);
      } catch (StatusRuntimeException error) {
        IO.println(error.getStatus().getCode().value() + " "
            + Objects.toString(error.getTrailers().get(reason), ""));
      }
    });
    channel.shutdownNow();
  }
}
