// SPDX-License-Identifier: Apache-2.0
import firn.v1.Cluster;
import firn.v1.ClusterServiceGrpc;
import firn.v1.Database;
import firn.v1.DatabaseServiceGrpc;
import firn.v1.KVServiceGrpc;
import firn.v1.Kv;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.AbstractStub;
import io.grpc.stub.MetadataUtils;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Calls one member of a cluster, and finds another if that one fails. Any member forwards writes to
 * the leader. A client is for one thread. It follows docs/reference/protocol.md.
 */
final class Client implements AutoCloseable {
  private static final long TIMEOUT_MS = 60_000; // For a call with all its retries.
  private static final long FIRST_ATTEMPT_MS = 2_000;
  private static final long STATUS_INTERVAL_MS = 1_000;
  // These statuses blame the member or the network, and not the request.
  private static final Set<Status.Code> TRY_ANOTHER =
      EnumSet.of(
          Status.Code.UNAVAILABLE,
          Status.Code.DEADLINE_EXCEEDED,
          Status.Code.CANCELLED,
          Status.Code.UNKNOWN,
          Status.Code.INTERNAL,
          Status.Code.DATA_LOSS);

  /** The write may have been applied, or may be applied later. */
  static final class UnknownOutcomeException extends RuntimeException {
    UnknownOutcomeException(Kv.RequestId id, Throwable cause) {
      super(
          String.format(
              "the outcome is unknown: do not repeat the write before 'firn settle %s-%d'",
              Long.toUnsignedString(id.getSession()), id.getSequence()),
          cause);
    }
  }

  private final List<String> endpoints;
  private final Set<String> members = new HashSet<>();
  private ManagedChannel channel; // Null until a member has answered.
  private long statusAt;
  private long clusterId;
  private long session;
  private long sequence;
  private boolean mayBeApplied; // By any attempt of the current commit.

  /** Each endpoint is HOST:PORT, of a member or of a proxy. */
  Client(List<String> endpoints) {
    this.endpoints = List.copyOf(endpoints);
  }

  Database.ReadResponse read(Database.ReadRequest request) {
    return call(0, DatabaseServiceGrpc::newBlockingStub, stub -> stub.read(request));
  }

  Database.ChangesResponse changes(Database.ChangesRequest request) {
    return call(
        request.getWaitMs(), DatabaseServiceGrpc::newBlockingStub, stub -> stub.changes(request));
  }

  /** Applies the commit once. After any exception but UnknownOutcomeException, it never applies. */
  void commit(Database.CommitRequest.Builder commit) {
    for (boolean isRepeated = false; ; isRepeated = true) {
      Kv.RequestId id = nextId();
      mayBeApplied = false;
      try {
        send(commit.setRequestId(id).build());
        return;
      } catch (StatusRuntimeException error) {
        boolean hasExpired = hasCause(error, "CAUSE_SESSION_EXPIRED");
        if (hasExpired) {
          session = 0;
        }
        if (mayBeApplied) {
          settle(id, error);
          return;
        }
        if (!hasExpired || isRepeated) {
          throw error;
        }
      }
    }
  }

  private Kv.RequestId nextId() {
    if (session == 0) {
      var open = Kv.OpenSessionRequest.getDefaultInstance();
      session = call(0, KVServiceGrpc::newBlockingStub, kv -> kv.openSession(open)).getSession();
      sequence = 0;
    }
    return Kv.RequestId.newBuilder().setSession(session).setSequence(++sequence).build();
  }

  /** All attempts have the same request ID, which the cluster applies once. */
  private void send(Database.CommitRequest request) {
    call(
        0,
        DatabaseServiceGrpc::newBlockingStub,
        stub -> {
          try {
            return stub.commit(request);
          } catch (StatusRuntimeException error) {
            String effect = trailer(error, "firn-effect");
            mayBeApplied |= !effect.equals("EFFECT_NOT_APPLIED");
            mayBeApplied &= !effect.equals("EFFECT_NEVER_APPLIED");
            throw error;
          }
        });
  }

  /**
   * Returns if a commit was applied although it failed. The commit may still be on its way, so a
   * read cannot tell. A fence has the same ID and always conflicts, and both get the result of
   * whichever comes first.
   */
  private void settle(Kv.RequestId id, StatusRuntimeException cause) {
    var fence = Database.CommitRequest.newBuilder().setRequestId(id);
    fence.addReadSetsBuilder().setPoint(Database.ReadPoint.getDefaultInstance());
    try {
      send(fence.build());
    } catch (StatusRuntimeException error) {
      if (mayBeApplied) {
        session = 0; // It must stay open, and keep the result for 'firn settle'.
        throw new UnknownOutcomeException(id, cause);
      }
      throw cause
          .getStatus()
          .augmentDescription("the write was never applied")
          .asRuntimeException(cause.getTrailers());
    }
  }

  /**
   * Repeats an attempt, which a healthy member may take waitMs to answer. It must be safe to repeat,
   * so send writes with commit.
   */
  <S extends AbstractStub<S>, T> T call(
      long waitMs, Function<Channel, S> newStub, Function<S, T> attempt) {
    long deadline = nowMs() + waitMs + TIMEOUT_MS;
    long attemptMs = waitMs + FIRST_ATTEMPT_MS;
    for (int failures = 0; ; failures++) {
      try {
        S stub = newStub.apply(member());
        long leftMs = Math.min(attemptMs, deadline - nowMs());
        return attempt.apply(stub.withDeadlineAfter(leftMs, TimeUnit.MILLISECONDS));
      } catch (StatusRuntimeException error) {
        Status.Code code = error.getStatus().getCode();
        if (TRY_ANOTHER.contains(code) || hasCause(error, "CAUSE_OTHER_CLUSTER")) {
          disconnect();
        } else if (!trailer(error, "firn-reason").equals("OVERLOADED")) {
          throw error;
        }
        if (code == Status.Code.DEADLINE_EXCEEDED) {
          attemptMs = Math.min(2 * attemptMs, waitMs + TIMEOUT_MS); // The link may only be slow.
        }
        if (hasCause(error, "CAUSE_KEYS_HELD")) {
          failures = 0; // A long pause would lose the request's place behind the hold.
        }
        long pauseMs =
            Long.parseLong("0" + trailer(error, "firn-retry-after-ms"))
                + ThreadLocalRandom.current().nextLong(20L << Math.min(failures, 5));
        if (nowMs() + pauseMs >= deadline || !pause(pauseMs)) {
          throw error;
        }
      }
    }
  }

  /** Returns a channel to a member that has lately known its leader. */
  private Channel member() {
    if (channel == null) {
      connect();
    } else if (nowMs() - statusAt > STATUS_INTERVAL_MS) {
      checkStatus();
    }
    Metadata headers = new Metadata();
    headers.put(key("firn-cluster"), String.format("%016x", clusterId));
    return ClientInterceptors.intercept(
        channel, MetadataUtils.newAttachHeadersInterceptor(headers));
  }

  /**
   * Makes a new channel each time, because gRPC waits up to two minutes before it reconnects an old
   * one. The members' own addresses come last, because they may be hidden behind a proxy.
   */
  private void connect() {
    var names = shuffled(endpoints);
    shuffled(members).stream().filter(name -> !endpoints.contains(name)).forEach(names::add);
    Status problems = Status.UNAVAILABLE.withDescription("no member can serve");
    for (String name : names) {
      int colon = name.lastIndexOf(':');
      int port = Integer.parseInt(name.substring(colon + 1));
      try {
        for (InetAddress address : InetAddress.getAllByName(name.substring(0, colon))) {
          channel =
              Grpc.newChannelBuilderForAddress(
                      address.getHostAddress(), port, InsecureChannelCredentials.create())
                  .disableRetry() // A member cannot see that gRPC has repeated a write.
                  .maxInboundMessageSize(32 << 20)
                  .build();
          try {
            checkStatus();
            return;
          } catch (StatusRuntimeException error) {
            disconnect();
            problems = problems.augmentDescription(name + ": " + error.getMessage());
          }
        }
      } catch (UnknownHostException error) {
        problems = problems.augmentDescription(error.getMessage());
      }
    }
    throw problems.asRuntimeException();
  }

  /** Also learns the members, so that the client outlasts those of its endpoints. */
  private void checkStatus() {
    var status =
        ClusterServiceGrpc.newBlockingStub(channel)
            .withDeadlineAfter(FIRST_ATTEMPT_MS, TimeUnit.MILLISECONDS)
            .getStatus(Cluster.GetStatusRequest.getDefaultInstance());
    if (clusterId == 0) {
      clusterId = status.getClusterId();
    }
    if (clusterId == 0 || status.getClusterId() != clusterId) {
      throw Status.UNAVAILABLE.withDescription("it is not in the cluster").asRuntimeException();
    }
    status.getMembersList().stream()
        .map(Cluster.Member::getClientAddress)
        .filter(address -> !address.isEmpty())
        .forEach(members::add);
    if (status.getLeaderId() == 0 || !status.getFailure().isEmpty()) {
      throw Status.UNAVAILABLE.withDescription("it has no leader").asRuntimeException();
    }
    statusAt = nowMs();
  }

  @Override
  public void close() {
    try {
      if (session != 0 && channel != null) {
        KVServiceGrpc.newBlockingStub(channel)
            .withDeadlineAfter(FIRST_ATTEMPT_MS, TimeUnit.MILLISECONDS)
            .closeSession(Kv.CloseSessionRequest.newBuilder().setSession(session).build());
      }
    } catch (StatusRuntimeException _) {
      // The session expires after an hour.
    } finally {
      session = 0;
      disconnect();
    }
  }

  /** A later call makes a new connection. */
  private void disconnect() {
    if (channel != null) {
      channel.shutdownNow();
      channel = null;
    }
  }

  static boolean hasCause(StatusRuntimeException error, String cause) {
    return trailer(error, "firn-cause").equals(cause);
  }

  /** Returns "" if the failure lacks the trailer, as that of a proxy or of gRPC does. */
  private static String trailer(StatusRuntimeException error, String name) {
    String value = error.getTrailers() == null ? null : error.getTrailers().get(key(name));
    return value == null ? "" : value;
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  private static List<String> shuffled(Collection<String> names) {
    var copy = new ArrayList<>(names);
    Collections.shuffle(copy);
    return copy;
  }

  /** Returns false if the thread is interrupted. */
  private static boolean pause(long milliseconds) {
    try {
      Thread.sleep(milliseconds);
      return true;
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private static long nowMs() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
  }
}
