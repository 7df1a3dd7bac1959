// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads a Firn cluster through firn.v1.
//
// usage: java Example HOST:PORT[,HOST:PORT...]
import com.google.protobuf.ByteString;
import firn.v1.Database;
import java.util.List;

final class Example {
  // The empty ID names the default keyspace. The Keyspace call returns the IDs of the others.
  static final Database.KeyspaceId KEYSPACE = Database.KeyspaceId.getDefaultInstance();

  static void main(String[] arguments) {
    if (arguments.length != 1) {
      throw new IllegalArgumentException("usage: java Example HOST:PORT[,HOST:PORT...]");
    }
    try (Client client = new Client(List.of(arguments[0].split(",")))) {
      client.commit(
          Database.CommitRequest.newBuilder()
              .addMutations(put("example/ann", "100"))
              .addMutations(put("example/bob", "100")));

      if (!Transfer.run(client, "example/ann", "example/bob", 30)) {
        throw new IllegalStateException("insufficient funds");
      }

      var read = Database.ReadRequest.newBuilder();
      read.addQueriesBuilder().setSpan(prefix("example/"));
      for (var entry : client.read(read.build()).getResults(0).getEntriesList()) {
        IO.println(entry.getKey().toStringUtf8() + " " + entry.getValue().toStringUtf8());
      }
    }
  }

  static Database.Span key(String key) {
    return Database.Span.newBuilder().setKeyspace(KEYSPACE).setKey(bytes(key)).build();
  }

  static Database.Span prefix(String prefix) {
    return Database.Span.newBuilder().setKeyspace(KEYSPACE).setPrefix(bytes(prefix)).build();
  }

  static Database.Mutation put(String key, String value) {
    var put = Database.Mutation.Put.newBuilder().setKey(bytes(key)).setValue(bytes(value));
    return Database.Mutation.newBuilder().setKeyspace(KEYSPACE).setPut(put).build();
  }

  static Database.Mutation add(String key, long delta) {
    var add = Database.Mutation.Add.newBuilder().setKey(bytes(key)).setDelta(delta);
    return Database.Mutation.newBuilder().setKeyspace(KEYSPACE).setAdd(add).build();
  }

  private static ByteString bytes(String text) {
    return ByteString.copyFromUtf8(text);
  }
}
