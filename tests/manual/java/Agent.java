// SPDX-License-Identifier: Apache-2.0
//
// The agent for examples/java. It has the requests of tests/scenarios/agent.py that java_test.py makes.
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import firn.v1.Database;
import firn.v1.DatabaseServiceGrpc;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;

final class Agent {
  private List<String> endpoints;
  private Client client;

  void main() {
    for (String line; (line = IO.readln()) != null; ) {
      List<String> reply = new ArrayList<>(List.of("ok"));
      try {
        reply.addAll(execute(Arrays.stream(line.split(" ")).map(Agent::decode).toArray(String[]::new)));
      } catch (Exception error) {
        error.printStackTrace();
        reply = Arrays.asList("error", error.getClass().getName(), error.getMessage(), null);
      }
      IO.println(reply.stream().map(Agent::encode).collect(Collectors.joining(" ")));
    }
  }

  private List<String> execute(String[] words) throws Exception {
    List<String> results = new ArrayList<>();
    switch (words[0]) {
      case "open" -> {
        endpoints = List.of(words[1].replaceAll("^firn://|[?].*", "").split(","));
        client = new Client(endpoints);
        if (words[2].equals("changes")) {
          var keep = Database.KeyspaceRequest.newBuilder();
          keep.getConfigureBuilder().setKeepChangesAtLeastMs(3_600_000);
          client.call(0, DatabaseServiceGrpc::newBlockingStub, stub -> stub.keyspace(keep.build()));
        }
      }
      case "close" -> {
        if (client != null) {
          client.close();
        }
      }
      case "put" -> client.commit(Database.CommitRequest.newBuilder().addMutations(Example.put(words[3], words[4])));
      case "get" -> {
        var request = Database.ReadRequest.newBuilder();
        request.addQueriesBuilder().setSpan(Example.key(words[3]));
        var entries = client.read(request.build()).getResults(0).getEntriesList();
        results.add(entries.isEmpty() ? null : entries.getFirst().getValue().toStringUtf8());
      }
      case "begin" -> results.add("" + client.read(Database.ReadRequest.getDefaultInstance()).getPoint().getRevision());
      case "watch" -> {
        var after = Database.ReadPoint.newBuilder().setRevision(Long.parseLong(words[1])).build();
        Feed.follow(client, Example.prefix(words[2]), after, change -> {
          String value = change.getMutation().getPut().getValue().toStringUtf8();
          return !value.isEmpty() && results.add(value);
        });
      }
      case "transfer" -> results.add("" + transferAll(Integer.parseInt(words[1])));
      default -> throw new IllegalArgumentException("unknown command " + words[0]);
    }
    return results;
  }

  /** Each worker moves 1 from "ann" to "bob" until "ann" is empty. Returns the number of transfers. */
  private int transferAll(int workers) throws Exception {
    Callable<Integer> work = () -> {
      try (Client own = new Client(endpoints)) {
        int count = 0;
        while (Transfer.run(own, "ann", "bob", 1)) {
          count++;
        }
        return count;
      }
    };
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      int sum = 0;
      for (var count : threads.invokeAll(Collections.nCopies(workers, work))) {
        sum += count.get();
      }
      return sum;
    }
  }

  private static String decode(String word) {
    return word.equals("-") ? null : new String(HexFormat.of().parseHex(word, 1, word.length()), ISO_8859_1);
  }

  private static String encode(String text) {
    return text == null ? "-" : "x" + HexFormat.of().formatHex(text.getBytes(ISO_8859_1));
  }
}
