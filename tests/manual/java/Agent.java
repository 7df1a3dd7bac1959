// SPDX-License-Identifier: Apache-2.0
//
// The agent for examples/java. It has the requests of tests/scenarios/agent.py that java_test.py makes.
import firn.v1.Database;
import firn.v1.DatabaseServiceGrpc;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;

public final class Agent {
  private List<String> endpoints;
  private Client client;

  public static void main(String[] arguments) {
    Agent agent = new Agent();
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
      List<String> reply = new ArrayList<>(List.of("ok"));
      try {
        reply.addAll(agent.execute(Arrays.stream(lines.nextLine().split(" ")).map(Agent::decode).toArray(String[]::new)));
      } catch (Exception error) {
        error.printStackTrace();
        reply = Arrays.asList("error", error.getClass().getName(), error.getMessage(), null);
      }
      System.out.println(reply.stream().map(Agent::encode).collect(Collectors.joining(" ")));
    }
  }

  private List<String> execute(String[] words) throws Exception {
    List<String> results = new ArrayList<>();
    switch (words[0]) {
      case "open":
        endpoints = List.of(words[1].replaceAll("^firn://|[?].*", "").split(","));
        client = new Client(endpoints);
        if (words[2].equals("changes")) {
          var keep = Database.KeyspaceRequest.newBuilder();
          keep.getConfigureBuilder().setKeepChangesAtLeastMs(3_600_000);
          client.call(0, DatabaseServiceGrpc::newBlockingStub, stub -> stub.keyspace(keep.build()));
        }
        break;
      case "close":
        if (client != null) {
          client.close();
        }
        break;
      case "put":
        client.commit(Database.CommitRequest.newBuilder().addMutations(Example.put(words[3], words[4])));
        break;
      case "get":
        var request = Database.ReadRequest.newBuilder();
        request.addQueriesBuilder().setSpan(Example.key(words[3]));
        var entries = client.read(request.build()).getResults(0).getEntriesList();
        results.add(entries.isEmpty() ? null : entries.get(0).getValue().toStringUtf8());
        break;
      case "begin":
        results.add("" + client.read(Database.ReadRequest.getDefaultInstance()).getPoint().getRevision());
        break;
      case "watch":
        var after = Database.ReadPoint.newBuilder().setRevision(Long.parseLong(words[1])).build();
        Feed.follow(client, Example.prefix(words[2]), after, change -> {
          String value = change.getMutation().getPut().getValue().toStringUtf8();
          return !value.isEmpty() && results.add(value);
        });
        break;
      case "transfer":
        results.add("" + transferAll(Integer.parseInt(words[1])));
        break;
      default:
        throw new IllegalArgumentException("unknown command " + words[0]);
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
    var threads = Executors.newFixedThreadPool(workers);
    var counts = threads.invokeAll(Collections.nCopies(workers, work));
    threads.shutdown();
    int sum = 0;
    for (var count : counts) {
      sum += count.get();
    }
    return sum;
  }

  private static String decode(String word) {
    StringBuilder text = new StringBuilder();
    for (int at = 1; at < word.length(); at += 2) {
      text.append((char) Integer.parseInt(word, at, at + 2, 16));
    }
    return word.equals("-") ? null : text.toString();
  }

  private static String encode(String text) {
    if (text == null) {
      return "-";
    }
    StringBuilder word = new StringBuilder("x");
    for (byte each : text.getBytes(StandardCharsets.ISO_8859_1)) {
      word.append(Character.forDigit(each >> 4 & 15, 16)).append(Character.forDigit(each & 15, 16));
    }
    return word.toString();
  }
}
