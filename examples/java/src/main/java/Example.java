// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads a Firn cluster through firn.v1, and follows its leader.
//
// usage: java Example HOST:PORT[,HOST:PORT...]
import com.google.protobuf.ByteString;
import firn.v1.KVServiceGrpc;
import firn.v1.KVServiceGrpc.KVServiceBlockingStub;
import firn.v1.Kv;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.AbstractStub;
import io.grpc.stub.MetadataUtils;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Sends each call to the leader. It is for one thread. */
public final class Example implements AutoCloseable {
  private final List<String> endpoints;
  private final Map<String, ManagedChannel> channels = new HashMap<>();
  private int turn;
  private String leader; // Presumed.
  private long session;
  private long sequence;

  Example(List<String> endpoints) {
    this.endpoints = endpoints;
    this.leader = endpoints.get(0);
  }

  /**
   * The cluster applies each request ID once, however often it is sent. Build each request outside
   * the lambda of its call, so that its retries have the same ID.
   */
  Kv.RequestId nextId() throws InterruptedException {
    if (session == 0) {
      session = call(kv -> kv.openSession(Kv.OpenSessionRequest.getDefaultInstance())).getSession();
    }
    return Kv.RequestId.newBuilder().setSession(session).setSequence(++sequence).build();
  }

  void put(String key, String value) throws InterruptedException {
    var put =
        Kv.PutRequest.newBuilder()
            .setKey(bytes(key))
            .setValue(bytes(value))
            .setRequestId(nextId())
            .build();
    call(kv -> kv.put(put));
  }

  <T> T call(Function<KVServiceBlockingStub, T> attempt) throws InterruptedException {
    return call(KVServiceGrpc::newBlockingStub, attempt);
  }

  /** Repeats a call until a node answers it, so a write must have a request ID. */
  <S extends AbstractStub<S>, T> T call(Function<Channel, S> newStub, Function<S, T> attempt)
      throws InterruptedException {
    Instant deadline = Instant.now().plusSeconds(60);
    while (true) {
      try {
        ManagedChannel channel = channels.computeIfAbsent(leader, Example::connect);
        return attempt.apply(newStub.apply(channel).withDeadlineAfter(2, TimeUnit.SECONDS));
      } catch (StatusRuntimeException error) {
        if (Instant.now().isAfter(deadline) || !prepareRetry(error)) {
          throw error;
        }
        Thread.sleep(50);
      }
    }
  }

  /** Picks the node for the next attempt. Returns false if a retry cannot succeed. */
  private boolean prepareRetry(StatusRuntimeException error) {
    Metadata trailers = error.getTrailers() == null ? new Metadata() : error.getTrailers();
    String reason = trailers.get(key("firn-reason"));
    Status.Code code = error.getStatus().getCode();
    if ("NOT_LEADER".equals(reason)) {
      leader = trailers.get(key("firn-leader"));
      return true;
    }
    if ("OUTCOME_UNKNOWN".equals(reason)
        || code == Status.Code.UNAVAILABLE
        || code == Status.Code.DEADLINE_EXCEEDED) {
      turn = (turn + 1) % endpoints.size();
      leader = endpoints.get(turn);
      return true;
    }
    return "OVERLOADED".equals(reason); // The same node again.
  }

  private static ManagedChannel connect(String address) {
    // Without this, a follower forwards writes: simpler, but one more hop.
    Metadata headers = new Metadata();
    headers.put(key("firn-forward"), "no");
    return Grpc.newChannelBuilder(address, InsecureChannelCredentials.create())
        .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
        .maxInboundMessageSize(32 << 20)
        .build();
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  static ByteString bytes(String text) {
    return ByteString.copyFromUtf8(text);
  }

  @Override
  public void close() {
    channels.values().forEach(ManagedChannel::shutdownNow);
  }

  public static void main(String[] arguments) throws InterruptedException {
    if (arguments.length != 1) {
      throw new IllegalArgumentException("usage: java Example HOST:PORT[,HOST:PORT...]");
    }
    try (Example cluster = new Example(List.of(arguments[0].split(",")))) {
      cluster.put("example/1", "hello");
      cluster.put("example/2", "hello");
      var range =
          Kv.DeleteRangeRequest.newBuilder()
              .setStart(bytes("example/2"))
              .setEnd(bytes("example0"))
              .setRequestId(cluster.nextId())
              .build();
      cluster.call(kv -> kv.deleteRange(range));

      cluster.put("example/ann", "100");
      cluster.put("example/bob", "100");
      if (!Transfer.run(cluster, "example/ann", "example/bob", 30)) {
        throw new IllegalStateException("insufficient funds");
      }

      List<ByteString> keys =
          List.of(
              bytes("example/1"), bytes("example/2"), bytes("example/ann"), bytes("example/bob"));
      var get = Kv.MultiGetRequest.newBuilder().addAllKeys(keys).build();
      var results = cluster.call(kv -> kv.multiGet(get)).getResultsList();
      for (int i = 0; i < keys.size(); i++) {
        System.out.printf(
            "%s found=%b value=%s%n",
            keys.get(i).toStringUtf8(),
            results.get(i).getFound(),
            results.get(i).getValue().toStringUtf8());
      }
      System.out.println("the leader is " + cluster.leader);
    }
  }
}
